import MartletBrokerCore
import MartletBytes
import MartletCollections
import MartletKafkaConnections
import MartletKafkaMessages
import MartletKafkaProtocol
import MartletLogStorage
import MartletMetadata
import MartletPartitions
import MartletRemoteStorage
import MartletReplication
import MartletRuntime

/// Reads the disks of replicas for a leader: its own by a message, and the others by the request ReadReplica.
final class ReplicaReads: ReplicaLogs {
    private static let timeout = Interval.seconds(15)

    private let nodeID: NodeID
    private let shards: ShardChannel
    private let loop: EventLoop
    /// The driver's connections would not do, because they wait for the uploads.
    private let connections: PeerConnections
    private var image = ClusterImage.empty

    init(context: BrokerContext, shards: ShardChannel, loop: EventLoop) {
        nodeID = context.nodeID
        self.shards = shards
        self.loop = loop
        connections = PeerConnections(purpose: "backup-repair", context: context, loop: loop)
    }

    func update(_ image: ClusterImage) {
        self.image = image
        connections.update(image)
    }

    func read(
        _ partition: TopicIDPartition, offsets: Range<Int64>, on broker: NodeID,
        completion: @escaping RemoteCompletion<ReplicaRecords>
    ) {
        guard broker != nodeID else {
            return shards.call(
                shards.shard(of: partition), { $0.readDisk(of: partition, offsets: offsets, completion: $1) },
                completion: completion)
        }
        let failure = RemoteError.other("the replica on broker \(broker) cannot be read")
        guard let connection = connections.connection(to: image.brokers[broker]) else {
            return completion(.failure(failure))
        }
        let request = ReadReplicaRequest(
            topicId: partition.topicID, partition: partition.partition, startOffset: offsets.lowerBound,
            endOffset: offsets.upperBound)
        connection.send(request, deadline: loop.now + Self.timeout) { result in
            guard case .success(let response) = result, response.errorCode == .none,
                let records = ReplicaRecords(response)
            else { return completion(.failure(failure)) }
            completion(.success(records))
        }
    }
}

extension RemoteStorageService {
    /// Reads a replica of this shard, as `ReplicaLogs.read` describes it.
    func readDisk(
        of key: TopicIDPartition, offsets: Range<Int64>, completion: @escaping RemoteCompletion<ReplicaRecords>
    ) {
        guard !hasEnded, let hosted = topics.hosted(key.topicID, key.partition), hosted.replica.role != .none,
            !hosted.replica.isClosed, !hosted.log.isTruncating
        else { return completion(.failure(.other("its log is not ready"))) }
        let log = hosted.log
        var start = max(offsets.lowerBound, log.firstSegmentOffset)
        for corrupt in log.corruptOffsets where corrupt.contains(start) { start = corrupt.upperBound }
        // The high watermark of a restarted follower may lag. The leader compares the records' epoch with the bucket's.
        let end = min(offsets.upperBound, log.writtenOffset)
        var records = ReplicaRecords()
        records.startOffset = start
        records.finalRemoteEndOffset = hosted.tiering.finalRemoteEndOffset
        guard start < end else { return completion(.success(records)) }
        // Each marker takes more than 64 bytes, so the batches cannot have further ones.
        records.aborted = Array(log.abortedTransactions(from: start, to: end).prefix(ReplicaRecords.maximumBytes / 64))
        hosted.backup.read(start..<end, maximumBytes: ReplicaRecords.maximumBytes) { result in
            switch result {
            case .success(let batches):
                records.batches = batches.bytes
                completion(.success(records))
            case .failure(let failure):
                completion(.failure(.other(failure.reason)))
            }
        }
    }
}
