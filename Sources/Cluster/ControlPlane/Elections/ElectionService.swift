import MartletBrokerCore
import MartletBytes
import MartletController
import MartletKafkaConnections
import MartletKafkaMessages
import MartletKafkaProtocol
import MartletLogStorage
import MartletMetadata
import MartletPartitions
import MartletReplication
import MartletRuntime

/// A shard's part in elections that compare logs: it describes its own logs, and collects those of all brokers. Shard 0 also has
/// the `ElectionScheduler`.
package final class ElectionService: ShardService {
    typealias DescribedLog = DescribeElectionsResponse.DescribedLog

    /// The most partitions in one request, and in one decision of the scheduler.
    static let batchSize = 5_000
    /// The most leader epochs in the description of a log.
    private static let maximumEpochs = 32
    private static let requestTimeout = Interval.seconds(5)
    /// How long a description waits for the metadata that the asking broker has.
    private static let metadataTimeout = Interval.seconds(2)
    private static let metadataPollInterval = Interval.milliseconds(5)

    private let peers: Peers<ElectionService>
    private let view: ClusterView
    private let partitions: PartitionHost
    private let loop: EventLoop
    private let connections: PeerConnections
    /// Only on shard 0.
    private var scheduler: ElectionScheduler?

    package init(shard: ShardContext, shared _: Void, peers: Peers<ElectionService>) {
        self.peers = peers
        view = shard.view
        partitions = shard.partitions
        loop = shard.loop
        connections = PeerConnections(purpose: "elections", context: shard.view.context, loop: shard.loop)
        if peers.index == 0 { scheduler = ElectionScheduler(service: self, shard: shard) }
    }

    package var apis: [ServedApi] {
        [
            ServedApi(.electLeaders, self, ElectLeadersHandler.handle),
            ServedApi(.describeElections, self, DescribeElectionsHandler.handle),
        ]
    }

    package func metadataChanged(_ delta: ClusterDelta) {
        connections.update(delta.image)
        scheduler?.metadataChanged(delta)
    }

    package func stop() {
        scheduler?.stop()
        connections.end()
    }

    // MARK: The logs of all brokers

    /// Asks the active replicas of partitions for their logs. Those of a broker that does not respond are left out.
    func collectLogs(of keys: [TopicIDPartition], completion: @escaping (CollectedLogs) -> Void) {
        let requests = requests(for: keys)
        let responses = ResultCollector<[DescribedLog]>(count: requests.count) { responses in
            var collected = CollectedLogs()
            for (request, logs) in zip(requests, responses) { collected.add(logs, of: request.broker) }
            completion(collected)
        }
        for (index, request) in requests.enumerated() {
            send(request.body, to: request.broker) { responses.put($0, at: index) }
        }
    }

    private func requests(for keys: [TopicIDPartition]) -> [(broker: NodeID, body: DescribeElectionsRequest)] {
        let image = view.image
        var wanted: [NodeID: [DescribeElectionsRequest.ComparedPartition]] = [:]
        for key in keys {
            for broker in image.topics[key]?.replicas ?? [] where image.isActive(broker) {
                wanted[broker, default: []].append(.init(topicId: key.topicID, partitionIndex: key.partition))
            }
        }
        var requests: [(broker: NodeID, body: DescribeElectionsRequest)] = []
        for (broker, rows) in wanted.sorted(by: { $0.key < $1.key }) {
            for first in stride(from: 0, to: rows.count, by: Self.batchSize) {
                let batch = Array(rows[first...].prefix(Self.batchSize))
                requests.append((broker, .init(metadataOffset: image.position.offset, partitions: batch)))
            }
        }
        return requests
    }

    private func send(
        _ request: DescribeElectionsRequest, to broker: NodeID, completion: @escaping ([DescribedLog]) -> Void
    ) {
        guard broker != view.nodeID else { return describeLogs(request, completion: completion) }
        guard let connection = connections.connection(to: view.image.brokers[broker]) else { return completion([]) }
        connection.send(request, deadline: loop.now + Self.requestTimeout) { result in
            completion((try? result.get())?.logs ?? [])
        }
    }

    // MARK: The logs of this broker

    /// Describes the requested logs of all shards.
    func describeLogs(_ request: DescribeElectionsRequest, completion: @escaping ([DescribedLog]) -> Void) {
        awaitMetadata(at: request.metadataOffset, until: loop.now + Self.metadataTimeout) { [self] in
            peers.callAll { service in
                request.partitions.compactMap(service.describeLog)
            } completion: { shards in
                completion(shards.flatMap(\.self))
            }
        }
    }

    /// Waits for all shards. One that is a moment behind would describe an earlier leader epoch, and an unclean election would
    /// pass its replicas over.
    private func awaitMetadata(at offset: Int64, until deadline: MonotonicTime, completion: @escaping () -> Void) {
        peers.callAll { service in
            service.view.image.position.offset
        } completion: { [self] applied in
            guard applied.contains(where: { $0 < offset }), loop.now < deadline else { return completion() }
            loop.schedule(after: Self.metadataPollInterval) { [self] in
                awaitMetadata(at: offset, until: deadline, completion: completion)
            }
        }
    }

    /// Returns nil if the log is not open on this shard, or takes no writes.
    private func describeLog(of row: DescribeElectionsRequest.ComparedPartition) -> DescribedLog? {
        guard let hosted = partitions.topics.hosted(row.topicId, row.partitionIndex),
            hosted.replica.failure == nil, !partitions.isFailed(hosted.directory),
            let broker = view.image.brokers[view.nodeID], broker.registration.incarnationId == view.incarnationID
        else { return nil }
        let log = hosted.log
        let end = log.intactEndOffset
        let epochs = log.leaderEpochStarts(before: end, limit: Self.maximumEpochs)
        return DescribedLog(
            topicId: row.topicId, partitionIndex: row.partitionIndex, brokerEpoch: broker.epoch.rawValue,
            leaderEpoch: hosted.replica.leaderEpoch.rawValue, startOffset: log.logStartOffset, endOffset: end,
            highWatermark: min(hosted.replica.highWatermark, end),
            damageEndOffset: log.corruptOffsets.last?.upperBound ?? 0, hasBeenInSync: hosted.election.hasBeenInSync,
            epochs: epochs.map { .init(leaderEpoch: $0.epoch.rawValue, startOffset: $0.startOffset) })
    }
}
