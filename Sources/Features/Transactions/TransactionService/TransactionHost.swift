import BrokerCore
import Bytes
import Coordination
import KafkaMessages
import KafkaProtocol
import MartletLogging
import Metadata
import Partitions
import Runtime
import TransactionCoordinator

/// The transaction coordinators of one shard. Passes commands to the coordinators of all shards.
final class TransactionHost {
    let coordinators: CoordinatorRegistry<TransactionMachine>
    var rules: TransactionRules
    /// Writes the markers of a prepared transaction, then notifies its coordinator.
    var sendMarkers: (Name, Transaction, LocalCoordinator<TransactionMachine>) -> Void = { _, _, _ in }
    private(set) var counts = TransactionCounts()
    private let loop: EventLoop
    private let topics: TopicTable
    private let controllerChannel: ControllerChannel
    private let peers: Peers<TransactionHost>
    private let log = Logger(label: "transaction")
    private var refusals = LogLimiter(interval: 10_000)
    private lazy var loads = CoordinatorLoadLog(on: loop) { [log] partitions, ids, duration in
        log.info(
            "loaded transaction coordinators",
            metadata: ["partitions": .init(partitions), "ids": .init(ids), "seconds": .seconds(duration)])
    }

    init(
        _ rules: TransactionRules, _ host: PartitionHost, _ writer: PartitionWriter,
        _ controllerChannel: ControllerChannel,
        _ peers: Peers<TransactionHost>
    ) {
        (self.rules, self.controllerChannel, self.peers) = (rules, controllerChannel, peers)
        (loop, topics) = (writer.loop, host.topics)
        coordinators = CoordinatorRegistry(.transactions, host, writer)
        coordinators.loadEnded = { [unowned self] in logLoaded() }
    }

    // MARK: Partitions

    func becameLeader(_ hosted: HostedPartition) {
        coordinators.becameLeader(hosted, makeMachine(hosted.id), count: \.transactions.count)
    }

    private func makeMachine(_ id: TopicPartition) -> TransactionMachine {
        var share = rules
        share.maximumBytes /= max(topics[id.topic]?.partitions.count ?? 1, 1)
        return TransactionMachine(
            rules: share,
            isReplicated: { [topics] in topics[id.topic]?.route(id.partition)?.state.replicas.count != 1 },
            exists: { [topics] in topics[$0.topic]?.route($0.partition) != nil },
            observer: { [unowned self] in handle($0, of: id.partition) })
    }

    func logLoaded() {
        guard let load = coordinators.takeFinishedLoad() else { return }
        peers.send(0) { $0.loads.add(load) }
    }

    private func handle(_ event: TransactionEvent, of partition: Int32) {
        switch event {
        case .markersDue(let id, let transaction):
            if transaction.state == .prepareCommit { counts.commits += 1 } else { counts.aborts += 1 }
            if let coordinator = coordinators.running[partition] { sendMarkers(id, transaction, coordinator) }
        case .timedOut(let id, let transaction):
            counts.timeouts += 1
            log.warning(
                "aborted a transaction that timed out",
                metadata: [
                    "id": "\(id.shortened)", "producer": .init(transaction.producer.id),
                    "client": "\(transaction.client.id)",
                    "host": "\(transaction.client.host)", "timeout_ms": .init(transaction.timeoutMs),
                    "partitions": "\(transaction.partitions)",
                ])
        case .fenced(let id, let transaction, let other):
            log.info(
                "aborted a transaction because a client has taken over its id",
                metadata: [
                    "id": "\(id.shortened)", "client": "\(transaction.client.id)", "host": "\(transaction.client.host)",
                    "new_client": "\(other.id)", "new_host": "\(other.host)", "partitions": "\(transaction.partitions)",
                ])
        case .full(let id):
            guard let suppressed = refusals.admit(at: loop.nowMs) else { return }
            log.error(
                "refused a request: the memory for transactional ids is used up",
                metadata: [
                    "id": "\(id.shortened)", "suppressed": .init(suppressed),
                    "advice": "raise martlet.transaction.state.max.bytes, or lower transactional.id.expiration.ms",
                ])
        }
    }

    // MARK: Requests

    /// Submits the command to the coordinator of its id, on any shard. `then` runs once, on this shard.
    func call(_ command: TransactionCommand, then: @escaping (TransactionReply) -> Void) {
        if let error = command.refusal(by: rules) { return then(.refused(error)) }
        let id = command.id.text
        peers.call(
            coordinators.shard(of: id), { $0.coordinators.call(id, command, then: $1) },
            then: { [self] (result: LocalCoordinator<TransactionMachine>.Response) in
                switch result {
                case .failure(let failure): then(.refused(failure.errorCode))
                case .success(.needsProducerID): callWithProducerID(command, then: then)
                case .success(let reply): then(reply)
                }
            })
    }

    private func callWithProducerID(_ command: TransactionCommand, then: @escaping (TransactionReply) -> Void) {
        controllerChannel.nextProducerID { [self] unused in
            guard let unused else { return then(.refused(.coordinatorNotAvailable)) }
            var command = command
            command.unusedProducerID = unused
            call(command, then: then)
        }
    }

    /// Lists the transactional ids of all shards; nil if a coordinator is still loading.
    func list(_ filter: TransactionFilter, then: @escaping ([ListTransactionsResponse.TransactionState]?) -> Void) {
        peers.callAll(
            { host in
                host.coordinators.machines?.flatMap { filter.rows(of: $0.transactions, at: host.loop.expiryClockMs) }
            },
            then: { lists in then(lists.contains { $0 == nil } ? nil : lists.flatMap { $0 ?? [] }) })
    }
}
