import MartletBugInjection
import MartletBytes
import MartletCollections
import MartletKafkaConnections
import MartletKafkaProtocol
import MartletLogStorage
import MartletLogging
import MartletMetadata
import MartletPartitions
import MartletReplication
import MartletRuntime

/// Fetches from other replicas the records that are corrupt in the logs of one shard, for one partition at a time.
///
/// It fetches as a consumer, which followers serve too: so a leader is repaired like any replica, and gets only
/// committed records. A *round* tries each other replica once.
final class RepairManager {
    /// After this many failed rounds, readers get an error for the corrupt records. The rounds continue, less often.
    private static let quickRounds = 10
    private static let quickBackoff = Interval.seconds(1)
    private static let slowBackoff = Interval.seconds(10)
    private static let timeout = Interval.seconds(5)
    private static var fetchBytes: Int32 { Threshold.repairFetch.isSmall ? 256 : 1 << 20 }

    var image = ClusterImage.empty
    private let loop: any ClientLoop
    private let node: NodeID
    private let listeners: InterBrokerListeners
    /// The damaged partitions, and how many rounds in a row have failed.
    private var failedRounds: [ObjectIdentifier: Int] = [:]
    /// The partitions whose next round is due. That of the first one is under way.
    private var due: Deque<HostedPartition> = []
    private var connection: BrokerConnection?
    private var hasEnded = false

    init(_ loop: any ClientLoop, node: NodeID, listeners: InterBrokerListeners) {
        self.loop = loop
        self.node = node
        self.listeners = listeners
    }

    /// Repairs all known damage of a partition, if it has other replicas.
    func add(_ partition: HostedPartition) {
        guard failedRounds[ObjectIdentifier(partition)] == nil, !others(of: partition).isEmpty else { return }
        failedRounds[ObjectIdentifier(partition)] = 0
        partition.repair.setExpected(true)
        schedule(partition, after: .zero)
    }

    /// Ends all repairs, because the broker stops.
    func end() {
        hasEnded = true
        connection?.shut()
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
        guard let partition = due.first else { return }
        let brokers = others(of: partition).compactMap { image.brokers[$0] }.filter { !$0.isFenced }
        let addresses = brokers.compactMap(listeners.address)
        requestRepair(addresses[...], for: partition) { [self] isRepaired in
            endRound(of: partition, isRepaired: isRepaired)
            _ = due.popFirst()
            beginRound()
        }
    }

    private func endRound(of partition: HostedPartition, isRepaired: Bool) {
        let key = ObjectIdentifier(partition)
        guard !partition.replica.isClosed, !partition.log.corruptOffsets.isEmpty else {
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
                "corrupt records cannot be repaired yet: no other reachable replica has them, or the disk has no space",
                metadata: ["topic": "\(partition.id.topic)", "partition": .init(partition.id.partition)])
        }
        let backoff = isExpected ? RepairManager.quickBackoff : RepairManager.slowBackoff
        // A round repairs one range. The next one follows at once.
        schedule(partition, after: isRepaired ? .zero : backoff)
    }

    // MARK: Fetching

    /// Tries one broker after the other for the first corrupt range, until the log has it.
    private func requestRepair(
        _ brokers: ArraySlice<BrokerAddress>, for partition: HostedPartition, completion: @escaping (Bool) -> Void
    ) {
        guard !partition.replica.isClosed, !hasEnded, let broker = brokers.first,
            let repair = SegmentRepair(partition.log)
        else {
            completion(false)
            return
        }
        connection = BrokerConnection(
            endpoint: broker, loop: loop, configuration: .init(clientId: "broker-\(node)-repair"), seed: 0)
        fetchRecords(repair, of: partition) { [self] isRepaired in
            connection.take()?.shut()
            if isRepaired {
                completion(true)
            } else {
                requestRepair(brokers.dropFirst(), for: partition, completion: completion)
            }
        }
    }

    private func fetchRecords(
        _ repair: SegmentRepair, of partition: HostedPartition, completion: @escaping (Bool) -> Void
    ) {
        let wanted = FetchPartition(
            index: partition.id.partition, fetchOffset: repair.nextOffset, partitionMaxBytes: RepairManager.fetchBytes)
        let deadline = loop.now + RepairManager.timeout
        connection?.fetch(partition.follower.key, wanted: wanted, deadline: deadline) { [self] _, records in
            guard !hasEnded else { return }
            partition.repair.append(records, into: repair) { [self] progress in
                switch progress {
                case nil: completion(false)
                case let progress? where progress.isComplete: completion(true)
                case let progress?: fetchRecords(progress, of: partition, completion: completion)
                }
            }
        }
    }
}
