import MartletBytes
import MartletKafkaConnections
import MartletKafkaProtocol
import MartletMetadata
import MartletPartitions
import MartletRecords
import MartletReplication
import MartletRuntime

/// Stores the audit in a topic, which it creates. All lines of a broker go to one partition, with its id as their key.
final class AuditTopic: AuditSink {
    private let name: String
    private unowned let shard: BrokerShard
    private let topics: TopicTable
    /// For the partition's leader, if that is another broker.
    let connections: PeerConnections

    init(_ name: String, shard: BrokerShard) {
        self.name = name
        self.shard = shard
        topics = shard.partitions.topics
        connections = PeerConnections(purpose: "audit", context: shard.view.context, loop: shard.loop)
    }

    func store(_ lines: [[UInt8]], completion: @escaping (String?) -> Void) {
        let done = { [name] (error: ErrorCode) in completion(error == .none ? nil : "topic \(name): \(error)") }
        let partitionCount = max(topics[name]?.partitions.count ?? 1, 1)
        let index = topics.nodeID.rawValue % Int32(partitionCount)
        guard let entry = topics[name], let route = entry.route(index) else {
            shard.controllerChannel.create(name)
            done(.unknownTopicOrPartition)
            return
        }
        let key = Array("\(topics.nodeID)".utf8)
        // A record has its line without the newline.
        let batch = BatchBuilder.batch(of: lines.map { (key, $0.dropLast()) }, timestamp: shard.loop.wallTime.timestamp)
        guard let batch else {
            preconditionFailure("the queue keeps its batches small")
        }
        let partition = TopicIDPartition(topicID: entry.id, partition: index)
        if route.leader == topics.nodeID {
            append(batch, to: partition, on: route.shard, completion: done)
        } else {
            send(batch, to: partition, on: route.leader, completion: done)
        }
    }

    private func append(
        _ batch: Buffer, to partition: TopicIDPartition, on owner: ShardIndex, completion: @escaping (ErrorCode) -> Void
    ) {
        let shards = shard.mesh.peers { $0 }
        shards.call(
            owner,
            { shard, reply in
                shard.writer.beforeWrites {
                    switch shard.partitions.topics.served(partition.topicID, partition.partition) {
                    case .success(let hosted): shard.writer.commit(batch, to: hosted, completion: reply)
                    case .failure(let refused): reply(refused.error)
                    }
                }
            }, completion: completion)
    }

    private func send(
        _ batch: Buffer, to partition: TopicIDPartition, on leader: NodeID, completion: @escaping (ErrorCode) -> Void
    ) {
        guard let connection = connections.connection(to: shard.view.image.brokers[leader]) else {
            completion(.leaderNotAvailable)
            return
        }
        let request = OutgoingRequest(
            apiKey: .produce, versions: 13...13, deadline: shard.loop.now + .seconds(10),
            encode: { (output, version) throws(EncodeError) in
                var writer = try ProduceRequestWriter(
                    version: version, acks: -1, timeoutMs: 5_000, topicCount: 1, into: &output)
                try writer.beginTopic(name: "", topicId: partition.topicID, partitionCount: 1, into: &output)
                batch.withUnsafeBytes { writer.partition(partition.partition, records: $0, into: &output) }
                writer.endTopic(into: &output)
                writer.end(into: &output)
            },
            complete: { completion(AuditTopic.errorCode(in: $0)) })
        connection.send(request)
    }

    /// The error of the one partition in a response to Produce; NETWORK_EXCEPTION without a readable response.
    private static func errorCode(in result: Result<ReceivedResponse, RequestError>) -> ErrorCode {
        guard case .success(let received) = result,
            let response = try? ProduceResponseView(received.body, version: received.version)
        else { return .networkException }
        let errors = response.topics.flatMap { $0.partitions.map(\.errorCode) }
        return errors.first ?? .networkException
    }
}
