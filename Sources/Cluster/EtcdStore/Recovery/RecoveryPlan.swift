import MartletBytes
import MartletClocks
import MartletMetadata

/// What an offline recovery stores in etcd, and what the operator has to know before.
///
/// In the recovered metadata all brokers are fenced and no partition has a leader. The replicas with the best logs are the only
/// ones that may lead, so the brokers can start in any order.
public struct RecoveryPlan: Sendable {
    /// A partition directory on a broker.
    public struct Replica: Sendable, Equatable {
        public let broker: NodeID
        public let partition: TopicPartition
    }

    public let comparison: CopyComparison
    /// Partitions whose best log is on no broker that the source has in sync.
    public private(set) var electedOutOfSync: [TopicPartition] = []
    /// Partitions that were in sync only on brokers, or in log directories, that are missing. Other replicas lead them, and may lack
    /// acknowledged records.
    public private(set) var atRisk: [TopicPartition] = []
    /// Partitions with no log at hand. They wait for a broker that is missing.
    public private(set) var waiting: [TopicPartition] = []
    /// Logs that the source does not assign to their brokers. The brokers put them aside.
    public private(set) var strays: [Replica] = []
    /// Logs that may have records from a diverging branch of the metadata. Both branches have used the same leader epochs, so such
    /// a replica may not notice that it differs from its leader.
    public private(set) var conflicting: [Replica] = []
    /// The entry that the log in etcd has to end with, or else it has changed since the comparison.
    let etcdHead: AppliedEntry
    private(set) var replacement: LogReplacement

    /// The position of the recovered metadata.
    public var position: MetadataPosition { replacement.position }

    /// The brokers that have started again since the state that their exports show: the export is old, or comes from a backup.
    public var outdated: [NodeID] {
        comparison.exports.values.filter { export in
            export.newest != .none
                && comparison.source.image.brokers[export.node]?.epoch.rawValue ?? -1 > export.newest.position.offset
        }
        .map(\.node).sorted()
    }

    /// - Parameter acceptedMissing: the brokers of which anything may be missing.
    /// - Throws: if a recovery is not needed or not safe, as when a broker is missing or the copies have diverged.
    public init(_ comparison: CopyComparison, acceptedMissing: Set<NodeID>, now: WallTime) throws(RecoveryRefusal) {
        let missing = comparison.missing.map(\.broker).filter { !acceptedMissing.contains($0) }
        guard missing.isEmpty else { throw .missing(missing) }
        guard !comparison.isEtcdComplete else { throw .nothingLost }
        let others = comparison.rows.filter(\.hasOtherChanges)
        guard others.isEmpty || comparison.isChosen else { throw .otherChanges(others.map(\.holder)) }
        self.comparison = comparison
        etcdHead = comparison.rows[0].newest
        replacement = LogReplacement(comparison.source)
        let newestTime = comparison.rows.compactMap(\.copy?.time).max() ?? 0
        replacement.elapsedNumbers = ElapsedNumbers(since: WallTime(timestamp: newestTime), now: now)
        for row in others { replacement.giveUp(row.newest, row.copy?.image) }

        let logs = sortLogs()
        let absent = Set(comparison.missing.filter { $0.part != .copy }.map(\.broker))
        var records = replacement.records
        for (index, record) in records.enumerated() {
            switch record {
            case .brokerRegistration(var registration):
                registration.isFenced = true
                registration.isStopping = false
                records[index] = .brokerRegistration(registration)
            case .partition(var partition):
                elect(&partition, logs, absent: absent)
                records[index] = .partition(partition)
            default: break
            }
        }
        replacement.records = records
    }

    private typealias Logs = [TopicPartition: [NodeID: ReplicaLog]]

    /// Returns the logs that the brokers will use, and notes the others as strays.
    private mutating func sortLogs() -> Logs {
        let topics = comparison.source.image.topics
        var logs: Logs = [:]
        for export in comparison.exports.values.sorted(by: { $0.node < $1.node }) {
            // A log that names its topic goes before one that does not.
            for log in export.logs.filter({ !$0.topicID.isZero }) + export.logs.filter(\.topicID.isZero) {
                guard let topic = topics[log.partition.topic], log.topicID == topic.id || log.topicID.isZero,
                    topic.state(of: log.partition.partition)?.replicas.contains(export.node) == true
                else {
                    strays.append(Replica(broker: export.node, partition: log.partition))
                    continue
                }
                if logs[log.partition]?[export.node] == nil { logs[log.partition, default: [:]][export.node] = log }
            }
        }
        return logs
    }

    /// Whether a broker has a diverging copy, in which a broker with such a copy is the last leader of a partition.
    ///
    /// - Parameter state: the partition in that copy.
    private func hasFollowedOtherBranch(_ broker: NodeID, _ state: PartitionState?) -> Bool {
        func diverges(_ id: NodeID) -> Bool {
            comparison.rows.contains { $0.holder == .broker(id) && $0.relation == .diverging }
        }
        guard let state, diverges(broker) else { return false }
        return diverges(state.leader == .none ? state.lastKnownLeader : state.leader)
    }

    /// - Parameter absent: the brokers that may have logs which are not at hand.
    private mutating func elect(_ record: inout PartitionRecord, _ logs: Logs, absent: Set<NodeID>) {
        let image = comparison.source.image
        let id = TopicPartition(topic: image.topics[record.topicId]?.name ?? "", partition: record.partition)
        let before = record
        let found = logs[id] ?? [:]
        func state(in copy: MetadataCopy?) -> PartitionState? {
            copy?.image.topics[before.topicId]?.state(of: before.partition)
        }
        let candidates = before.state.replicas.compactMap { broker in
            found[broker].map { log in
                let ledIn = state(in: comparison.exports[broker]?.copy)?.lastLeadership(of: broker)
                return LogElection.Candidate(broker: broker, log: log, ledIn: ledIn ?? .unknown)
            }
        }
        let complete = before.state.completeReplicas
        let unseen = complete.filter { absent.contains($0) && found[$0] == nil }
        let foreign = candidates.map(\.broker).filter {
            hasFollowedOtherBranch($0, state(in: comparison.exports[$0]?.copy))
        }
        let trusted = candidates.filter { !foreign.contains($0.broker) || complete.contains($0.broker) }
        var winners = LogElection(trusted.isEmpty ? candidates : trusted).winners
        conflicting += foreign.filter { !winners.contains($0) }.map { Replica(broker: $0, partition: id) }
        if winners.isEmpty {
            let awaited = unseen.isEmpty ? before.state.replicas.filter(absent.contains) : unseen
            // If no broker has a directory for it, the partition is new.
            winners = awaited.isEmpty ? before.state.replicas : awaited
            if !awaited.isEmpty { waiting.append(id) }
        } else if !unseen.isEmpty, !complete.contains(where: { found[$0] != nil }) {
            atRisk.append(id)
        } else if !winners.contains(where: complete.contains) {
            electedOutOfSync.append(id)
        }
        record.state.awaitLeader(among: winners, hasEligibleReplicas: image.hasEligibleReplicas)
        if image.formatLevel.comparesLogs {
            let doubted = before.state.replicas.filter { found[$0] == nil || foreign.contains($0) }
            record.state.election = ElectionResult(
                kind: .offline, leaderEpoch: .unknown, doubtedReplicas: doubted.filter { !winners.contains($0) })
        }
        for other in comparison.rows.compactMap({ state(in: $0.copy) }) {
            record.state.leaderEpoch = max(record.state.leaderEpoch, other.leaderEpoch)
            record.state.partitionEpoch = max(record.state.partitionEpoch, other.partitionEpoch)
        }
        for log in found.values { record.state.leaderEpoch = max(record.state.leaderEpoch, log.lastEpoch) }
    }
}

extension TopicImage {
    fileprivate func state(of partition: Int32) -> PartitionState? {
        partitions.indices.contains(Int(partition)) ? partitions[Int(partition)] : nil
    }
}
