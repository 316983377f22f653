import BrokerCore
import BugInjection
import Bytes
import Coordination
import GroupCoordinator
import GroupService
import KafkaProtocol
import LogStorage
import MartletCollections
import Metadata
import Partitions
import Replication
import Runtime
import TransactionCoordinator

/// A marker, and what keeps it from ending another transaction than its own.
struct MarkerOrder: Sendable {
    let marker: TransactionMarker
    let version: TransactionVersion
    /// Rises with each transaction of the producer. Given by another broker, which sends a marker again if the response is
    /// late: with version 1 the first copy could then arrive in the next transaction.
    var decisionOffset: Int64?
    /// The only leader epoch in which the marker may be written: another leader would not know its copies.
    var leaderEpoch = LeaderEpoch.unknown
    /// Whether a person has ordered the marker, and no coordinator.
    var isOfTool = false
}

/// Writes markers into the partitions that this broker leads.
final class MarkerWriter {
    private let verification: VerificationGuard
    private let topics: TopicTable
    private let groups: CoordinatorRegistry<GroupMachine>
    private let writer: PartitionWriter
    private let peers: Peers<MarkerWriter>
    /// The newest committed marker of version 1 that came from another broker.
    private var written = RecentlyUsed<PartitionProducer, (coordinatorEpoch: Int32, decisionOffset: Int64)>(
        capacity: 98_304)

    init(
        _ verification: VerificationGuard, _ topics: TopicTable, _ coordinators: GroupManager,
        _ peers: Peers<MarkerWriter>
    ) {
        (self.verification, self.topics, self.peers) = (verification, topics, peers)
        (groups, writer) = (coordinators.groups, coordinators.writer)
    }

    /// `then` runs once, on this shard; without an error when all in-sync replicas have the marker.
    func write(_ order: MarkerOrder, to partition: TopicPartition, then: @escaping (ErrorCode) -> Void) {
        guard let entry = topics[partition.topic], let route = entry.route(partition.partition),
            route.state.replicas.contains(topics.nodeID)
        else {
            return then(.unknownTopicOrPartition)
        }
        let key = PartitionKey(topicID: entry.id, partition: partition.partition)
        peers.call(
            route.shard,
            { markers, reply in markers.writer.beforeWrites { markers.writeHere(order, to: key, then: reply) } },
            then: then)
    }

    private func writeHere(_ order: MarkerOrder, to partition: PartitionKey, then: @escaping (ErrorCode) -> Void) {
        let hosted: HostedPartition
        switch topics.served(partition.topicID, partition.partition) {
        case .success(let found): hosted = found
        case .failure(let refused): return then(refused.error)
        }
        // A mirrored topic has no records of this cluster's transactions, and the source's are not for this cluster to end.
        if hosted.isReadOnly { return then(order.isOfTool ? .policyViolation : .none) }
        if let error = refusal(of: order, by: hosted) { return then(error) }
        guard order.version == .one, let offset = order.decisionOffset else {
            return append(order, to: hosted, then: then)
        }
        let (key, place) = (PartitionProducer(hosted, order.marker.producer), (order.marker.coordinatorEpoch, offset))
        if let newest = written.use(key), place <= newest, !PlantedBug.markerWrittenTwice.isOn { return then(.none) }
        append(order, to: hosted) { [self] error in
            if error == .none { written.set(key, place) }
            then(error)
        }
    }

    private func refusal(of order: MarkerOrder, by hosted: HostedPartition) -> ErrorCode? {
        if let error = hosted.checkLeaderEpoch(order.leaderEpoch) ?? hosted.appender.refusal { return error }
        let producer = order.marker.producer
        guard producer.id >= 0, producer.epoch >= 0 else { return .invalidProducerEpoch }
        guard let known = hosted.log.producer(producer.id) else { return nil }
        // A marker of version 2 has the epoch of the next transaction, which it must not end (KIP-1228).
        let isOfEarlier = order.version == .two && producer.epoch == known.epoch && known.transactionStart != nil
        if producer.epoch < known.epoch || isOfEarlier && !PlantedBug.markerWrittenTwice.isOn {
            return .invalidProducerEpoch
        }
        return order.marker.coordinatorEpoch < known.coordinatorEpoch ? .transactionCoordinatorFenced : nil
    }

    private func append(_ order: MarkerOrder, to hosted: HostedPartition, then: @escaping (ErrorCode) -> Void) {
        if order.version == .one { verification.ended(order.marker.producer, in: hosted) }
        if hosted.id.topic == CoordinatorTopic.groups.name { return endOffsets(order.marker, in: hosted, then: then) }
        writer.commit(order.marker.batch(at: writer.loop.wallClockMs), to: hosted, then: then)
    }

    /// The coordinator of the groups writes the marker, so that its state and its log change in the same order.
    private func endOffsets(
        _ marker: TransactionMarker, in hosted: HostedPartition, then: @escaping (ErrorCode) -> Void
    ) {
        guard let coordinator = groups.running[hosted.id.partition] else { return then(.notLeaderOrFollower) }
        coordinator.call(.endTransaction(marker)) { result in
            if case .success = result { then(.none) } else { then(.notLeaderOrFollower) }
        }
        coordinator.appendDecisions()
    }
}
