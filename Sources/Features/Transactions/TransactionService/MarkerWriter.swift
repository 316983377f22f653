import MartletBrokerCore
import MartletBugInjection
import MartletBytes
import MartletCollections
import MartletCoordination
import MartletGroupCoordinator
import MartletGroupService
import MartletKafkaProtocol
import MartletLogStorage
import MartletMetadata
import MartletPartitions
import MartletReplication
import MartletRuntime
import MartletTransactionCoordinator

/// A marker, and what keeps it from ending another transaction than its own.
struct MarkerOrder: Sendable {
    let marker: TransactionMarker
    let version: TransactionVersion
    /// The high watermark of the coordinator's log when the markers became due, which rises with each transaction of
    /// the producer. Only markers from the coordinators of other brokers have it.
    var decisionOffset: Int64?
    /// The only leader epoch in which the marker may be written: another leader would not know its copies.
    var leaderEpoch = LeaderEpoch.unknown
    /// Whether a person has ordered the marker, and no coordinator.
    var isOfTool = false
}

/// Writes markers into the partitions that this broker leads (KIP-98).
///
/// A marker ends whichever transaction its producer has open, so a late copy must not be written:
///
/// 1. A coordinator's request with an abort marker is delayed, and the coordinator sends it again.
/// 2. The second copy is written, and the producer begins its next transaction.
/// 3. The first copy arrives, and aborts records that the producer will be told are committed.
///
/// With transaction version 2 the producer's epoch reveals such a copy. With version 1 its `Decision` does. Decisions
/// are only kept in memory, so such a marker is valid for one leader epoch.
final class MarkerWriter {
    /// Orders the outcomes of one producer's transactions.
    private struct Decision: Comparable {
        let coordinatorEpoch: Int32
        let offset: Int64

        static func < (left: Decision, right: Decision) -> Bool {
            (left.coordinatorEpoch, left.offset) < (right.coordinatorEpoch, right.offset)
        }
    }

    private let verification: VerificationGuard
    private let topics: TopicTable
    private let groups: CoordinatorRegistry<GroupMachine>
    private let writer: PartitionWriter
    private let peers: Peers<MarkerWriter>
    /// The decision of the newest committed marker of version 1 that came from another broker.
    private var newestDecisions = RecentlyUsed<PartitionProducer, Decision>(capacity: 98_304)

    init(
        verification: VerificationGuard, topics: TopicTable, groupService: GroupCoordinatorService,
        peers: Peers<MarkerWriter>
    ) {
        self.verification = verification
        self.topics = topics
        self.peers = peers
        groups = groupService.groups
        writer = groupService.writer
    }

    /// Writes a marker into a partition of any shard.
    ///
    /// - Parameter completion: runs once, on this shard; without an error when all in-sync replicas have the marker.
    func write(_ order: MarkerOrder, to partition: TopicPartition, completion: @escaping (ErrorCode) -> Void) {
        guard let entry = topics[partition.topic], let route = entry.route(partition.partition),
            route.state.replicas.contains(topics.nodeID)
        else {
            completion(.unknownTopicOrPartition)
            return
        }
        let key = TopicIDPartition(topicID: entry.id, partition: partition.partition)
        peers.call(
            route.shard,
            { markers, reply in
                markers.writer.beforeWrites { markers.writeHere(order, to: key, completion: reply) }
            },
            completion: completion)
    }

    private func writeHere(_ order: MarkerOrder, to key: TopicIDPartition, completion: @escaping (ErrorCode) -> Void) {
        switch topics.served(key.topicID, key.partition) {
        case .failure(let refused):
            completion(refused.error)
        case .success(let hosted) where hosted.isReadOnly:
            // A mirrored topic has no records of this cluster's transactions, and only its source may end the others.
            completion(order.isOfTool ? .policyViolation : .none)
        case .success(let hosted):
            if let error = refusal(of: order, by: hosted) {
                completion(error)
            } else {
                appendUnlessRepeated(order, to: hosted, completion: completion)
            }
        }
    }

    private func refusal(of order: MarkerOrder, by hosted: HostedPartition) -> ErrorCode? {
        if let error = hosted.checkLeaderEpoch(order.leaderEpoch) { return error }
        if let error = hosted.appender.refusal { return error }
        let producer = order.marker.producer
        guard producer.id >= 0, producer.epoch >= 0 else { return .invalidProducerEpoch }
        guard let known = hosted.log.producer(producer.id) else { return nil }
        if producer.epoch < known.epoch { return .invalidProducerEpoch }
        // A marker of version 2 has the epoch of the next transaction, which it must not end (KIP-1228).
        let isLateCopy = order.version == .two && producer.epoch == known.epoch && known.transactionStart != nil
        if isLateCopy, !PlantedBug.markerWrittenTwice.isOn { return .invalidProducerEpoch }
        // A newer coordinator has written a marker for this producer, so the sender has been replaced.
        if order.marker.coordinatorEpoch < known.coordinatorEpoch { return .transactionCoordinatorFenced }
        return nil
    }

    private func appendUnlessRepeated(
        _ order: MarkerOrder, to hosted: HostedPartition, completion: @escaping (ErrorCode) -> Void
    ) {
        guard order.version == .one, let offset = order.decisionOffset else {
            append(order, to: hosted, completion: completion)
            return
        }
        let key = PartitionProducer(order.marker.producer, in: hosted)
        let decision = Decision(coordinatorEpoch: order.marker.coordinatorEpoch, offset: offset)
        let newest = newestDecisions.use(key)
        if let newest, decision <= newest, !PlantedBug.markerWrittenTwice.isOn {
            completion(.none)
            return
        }
        append(order, to: hosted) { [self] error in
            if error == .none { newestDecisions.set(key, decision) }
            completion(error)
        }
    }

    private func append(_ order: MarkerOrder, to hosted: HostedPartition, completion: @escaping (ErrorCode) -> Void) {
        if order.version == .one { verification.markerWillBeWritten(for: order.marker.producer, in: hosted) }
        if hosted.id.topic == CoordinatorTopic.groups.name {
            appendThroughGroupCoordinator(order.marker, to: hosted, completion: completion)
        } else {
            let batch = order.marker.batch(at: writer.loop.wallTime.timestamp)
            writer.commit(batch, to: hosted, completion: completion)
        }
    }

    /// Lets the coordinator of the groups write the marker, so that its state and its log change in the same order.
    private func appendThroughGroupCoordinator(
        _ marker: TransactionMarker, to hosted: HostedPartition, completion: @escaping (ErrorCode) -> Void
    ) {
        guard let coordinator = groups.running[hosted.id.partition] else {
            completion(.notLeaderOrFollower)
            return
        }
        coordinator.call(.endTransaction(marker)) { result in
            switch result {
            case .success: completion(.none)
            case .failure: completion(.notLeaderOrFollower)
            }
        }
        coordinator.appendDecisions()
    }
}
