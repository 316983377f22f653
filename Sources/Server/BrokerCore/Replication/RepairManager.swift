import MartletBugInjection
import MartletBytes
import MartletCollections
import MartletKafkaConnections
import MartletKafkaProtocol
import MartletLogging
import MartletMetadata
import MartletPartitions
import MartletReplication
import MartletRuntime

/// Runs the repairs of one shard, for one partition at a time, and fetches their records from other replicas.
///
/// It fetches as a consumer, which followers serve too: so a leader is repaired like any replica, and gets only
/// committed records. A *round* tries each other copy once.
final class RepairManager {
    /// After this many failed rounds, readers get an error for the corrupt records. The rounds continue, less often.
    private static let quickRounds = 10
    private static let quickBackoff = Interval.seconds(1)
    private static let slowBackoff = Interval.seconds(10)
    private static let timeout = Interval.seconds(5)
    private static var fetchBytes: Int32 { Threshold.repairFetch.isSmall ? 256 : 1 << 20 }

    var image = ClusterImage.empty
    private let loop: any ClientLoop
    private let cluster: ClusterIdentity
    private let node: NodeID
    private let listeners: InterBrokerListeners
    /// The damaged partitions, and how many rounds in a row have failed.
    private var failedRounds: [ObjectIdentifier: Int] = [:]
    /// The partitions whose next round is due. That of the first one is under way.
    private var due: Deque<HostedPartition> = []
    /// Those of the round that is under way.
    private var connections: [NodeID: BrokerConnection] = [:]
    private var hasEnded = false

    init(_ loop: any ClientLoop, cluster: ClusterIdentity, node: NodeID, listeners: InterBrokerListeners) {
        self.loop = loop
        self.cluster = cluster
        self.node = node
        self.listeners = listeners
    }

    /// Repairs all known damage of a partition, if it has other copies.
    func add(_ partition: HostedPartition) {
        guard failedRounds[ObjectIdentifier(partition)] == nil, canRepair(partition) else { return }
        failedRounds[ObjectIdentifier(partition)] = 0
        partition.repair.setExpected(true)
        schedule(partition, after: .zero)
    }

    /// Ends all repairs, because the broker stops.
    func end() {
        hasEnded = true
        closeConnections()
    }

    private func canRepair(_ partition: HostedPartition) -> Bool {
        guard !partition.replica.isClosed, !hasEnded else { return false }
        return partition.repair.isPossibleAlone || !others(of: partition).isEmpty
    }

    private func others(of partition: HostedPartition) -> [NodeID] {
        let index = Int(partition.id.partition)
        guard let states = image.topics[partition.topicID]?.partitions, index < states.count else { return [] }
        return states[index].replicas.filter { $0 != node }
    }

    // MARK: Rounds

    private func schedule(_ partition: HostedPartition, after pause: Interval) {
        _ = loop.schedule(after: pause) { [weak self] in
            guard let self else { return }
            due.append(partition)
            if due.count == 1 { beginRound() }
        }
    }

    private func beginRound() {
        guard let partition = due.first, !hasEnded else { return }
        let brokers = others(of: partition).compactMap { image.brokers[$0] }.filter { !$0.isFenced }
        let replicas = brokers.compactMap { source(on: $0, for: partition) }
        let failures = failedRounds[ObjectIdentifier(partition), default: 0]
        partition.repair.attempt(from: replicas, failures: failures) { [self] isRepaired in
            closeConnections()
            endRound(of: partition, isRepaired: isRepaired)
            _ = due.popFirst()
            beginRound()
        }
    }

    private func endRound(of partition: HostedPartition, isRepaired: Bool) {
        let key = ObjectIdentifier(partition)
        guard partition.repair.isNeeded, canRepair(partition) else {
            failedRounds[key] = nil
            partition.repair.setExpected(false)
            return
        }
        let failed = isRepaired ? 0 : failedRounds[key, default: 0] + 1
        failedRounds[key] = failed
        // While a repair is expected, readers of the corrupt records get an error that they retry.
        let isExpected = failed < RepairManager.quickRounds
        partition.repair.setExpected(isExpected)
        if failed == RepairManager.quickRounds {
            Logger(label: "replication").error(
                "corrupt records cannot be repaired yet: no other reachable copy has them, or the disk has no space",
                metadata: ["topic": "\(partition.id.topic)", "partition": .init(partition.id.partition)])
        }
        let backoff = isExpected ? RepairManager.quickBackoff : RepairManager.slowBackoff
        // A round repairs one range. The next one follows at once.
        schedule(partition, after: isRepaired ? .zero : backoff)
    }

    // MARK: Fetching

    private func source(on broker: BrokerImage, for partition: HostedPartition) -> RepairSource? {
        guard let address = listeners.address(of: broker) else { return nil }
        return RepairSource(broker: broker.id) { [self] offset, completion in
            guard !hasEnded else { return }
            let wanted = FetchPartition(
                index: partition.id.partition, fetchOffset: offset, partitionMaxBytes: RepairManager.fetchBytes)
            let deadline = loop.now + RepairManager.timeout
            connection(to: broker, at: address).fetch(partition.key, wanted: wanted, deadline: deadline) {
                [self] header, batches in
                if !hasEnded { completion(batches, header.highWatermark) }
            }
        }
    }

    private func connection(to broker: BrokerImage, at address: BrokerAddress) -> BrokerConnection {
        if let open = connections[broker.id] { return open }
        let expected = cluster.broker(broker.id, incarnation: broker.registration.incarnationId)
        let connection = BrokerConnection(
            endpoint: address, expecting: expected, loop: loop,
            configuration: .init(clientId: "broker-\(node)-repair"), seed: 0)
        connections[broker.id] = connection
        return connection
    }

    private func closeConnections() {
        for connection in connections.values { connection.shut() }
        connections = [:]
    }
}
