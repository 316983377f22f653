import BrokerCore
import Bytes
import Coordination
import GroupService
import KafkaProtocol
import MartletLogging
import Metadata
import Partitions
import Runtime
import TransactionCoordinator

/// The parts of one shard that serve transactions: as their coordinator, and as the leader of their partitions.
package final class TransactionManager: ShardService {
    let host: TransactionHost
    let appender: TransactionalAppender
    let markers: MarkerWriter
    private let verifier: PartitionVerifier
    private let sender: MarkerSender
    private let watch: OpenTransactionWatch
    private let view: ClusterView
    private let loop: EventLoop
    private let topics: TopicTable
    private let peers: Peers<TransactionManager>
    /// Covers the connections of all shards: a shard announces each new one to the others before it responds on it.
    private var fence = ConnectionFence()
    private var staleRequests = 0
    private var warnings = LogLimiter(interval: 10_000)

    package init(_ shard: ShardContext, _: Void, _ peers: Peers<TransactionManager>) {
        let (partitions, writer, coordinators) = (shard.partitions, shard.writer, shard.service(GroupManager.self))
        (view, self.peers, loop, topics) = (shard.view, peers, shard.loop, shard.topics)
        host = TransactionHost(
            TransactionRules(view.liveSettings), partitions, writer, shard.controllerChannel, peers.map { $0.host })
        verifier = PartitionVerifier(view, host, topics, writer)
        let verification = VerificationGuard(verifier, writer)
        appender = TransactionalAppender(verification, partitions, coordinators.groups, peers.map { $0.appender })
        markers = MarkerWriter(verification, topics, coordinators, peers.map { $0.markers })
        sender = MarkerSender(view, markers, topics, writer)
        watch = OpenTransactionWatch(loop, topics)
        host.sendMarkers = { [unowned sender] in sender.send($0, $1, $2) }
        shard.transactionalProduce = self
    }

    package var apis: [ServedApi] {
        [
            ServedApi(.initProducerId, self, InitProducerIdHandler.handle),
            ServedApi(.addPartitionsToTxn, self, AddPartitionsToTxnHandler.handle),
            ServedApi(.addOffsetsToTxn, self, AddOffsetsToTxnHandler.handle),
            ServedApi(.endTxn, self, EndTxnHandler.handle),
            ServedApi(.writeTxnMarkers, self, WriteTxnMarkersHandler.handle),
            ServedApi(.txnOffsetCommit, self, TxnOffsetCommitHandler.handle),
            ServedApi(.describeTransactions, self, DescribeTransactionsHandler.handle),
            ServedApi(.listTransactions, self, ListTransactionsHandler.handle),
        ]
    }

    package func becameLeader(_ partition: HostedPartition) { host.becameLeader(partition) }

    package func resigned(_ partition: HostedPartition) { host.coordinators.closed(partition) }

    package func partitionsOpened() { host.logLoaded() }

    package func metadataChanged(_ delta: ClusterDelta) {
        if delta.changedConfigurations.contains(where: { $0.kind != .topic }) {
            host.rules = TransactionRules(view.liveSettings)
        }
        guard !delta.changedBrokers.isEmpty else { return }
        verifier.links.brokersChanged()
        sender.links.brokersChanged()
    }

    package func stop() {
        host.coordinators.end()
        verifier.links.end()
        sender.links.end()
    }

    /// Whether a request of transaction version 1 has come by a connection that its producer has replaced.
    ///
    /// The caller then responds with an error after which clients try again, and closes the connection. So a client
    /// that still uses the connection loses nothing: its next one is the newest.
    func isStale(_ claim: TransactionClaim, _ purpose: ConnectionFence.Purpose, on session: ClientSession) -> Bool {
        guard host.rules.fencesConnections, claim.version == .one, claim.producer.id >= 0, !claim.id.text.isEmpty else {
            return false
        }
        let connection = session.identity.ordinal
        let verdict = fence.judge(claim.id, claim.producer, purpose, on: connection)
        switch verdict {
        case .known: break
        case .newest: peers.sendToOthers { _ = $0.fence.judge(claim.id, claim.producer, purpose, on: connection) }
        case .stale: noteStale(claim.producer, session)
        }
        return verdict == .stale
    }

    /// The same for the marker of a tool.
    func isStale(_ order: MarkerOrder, on session: ClientSession) -> Bool {
        guard host.rules.fencesConnections, order.version == .one, order.decisionOffset == nil,
            fence.isStale(markerFor: order.marker.producer, on: session.identity.ordinal)
        else { return false }
        noteStale(order.marker.producer, session)
        return true
    }

    private func noteStale(_ producer: ProducerIDAndEpoch, _ session: ClientSession) {
        staleRequests += 1
        guard let suppressed = warnings.admit(at: loop.nowMs) else { return }
        Logger(label: "transaction").info(
            "refused a request on a connection that its producer has replaced",
            metadata: [
                "producer": .init(producer.id), "peer": "\(session.connection.peer)", "suppressed": .init(suppressed),
            ])
    }

    package func collectMetrics(then: @escaping (Result<MetricsSection, MetricsUnavailable>) -> Void) {
        peers.callAll({ $0.report() }, then: { then(.success(MetricsSection($0.write))) })
    }

    private func report() -> TransactionsReport {
        var report = TransactionsReport(counts: host.counts, staleRequests: staleRequests)
        report.add(host.coordinators.running.values.compactMap(\.machine?.transactions), at: loop.expiryClockMs)
        report.add(watch.look(), maximumTimeout: host.rules.maximumTimeout)
        return report
    }
}

extension TransactionManager: TransactionalProduceHandler {
    package func append(
        _ records: UnsafeMutableRawBufferPointer, id: Name, _ options: ProduceOptions, to partition: Int32,
        of topic: TopicEntry, from session: ClientSession
    ) -> TransactionalAppend {
        guard let batch = TransactionalAppender.Batch(records, id: id, options) else { return .unhandled }
        if isStale(batch.claim, .produce, on: session) { return .staleConnection }
        switch topics.destination(topic, partition) {
        case .here(let hosted):
            if let outcome = appender.append(records, batch, to: hosted) { return .accepted(outcome) }
        case .shard(let owner):
            appender.append(records, batch, to: PartitionKey(topicID: topic.id, partition: partition), on: owner)
        case .broker, .nobody: return .unhandled
        }
        return .accepted(ProducedPartition(index: partition, isWaiting: options.acks != 0))
    }
}
