import MartletBugInjection
import MartletBytes
import MartletKafkaMessages
import MartletMetadata

/// Decides whether the logs at hand suffice to elect a leader for one partition. `LogElection` says which of them is the best.
///
/// The metadata alone cannot say who may lead, because a disk that was set back looks like an intact one after a crash.
struct LogComparison {
    private let state: PartitionState
    private let rules: ElectionRules
    /// The logs of active replicas, in the order of the replicas.
    private var candidates: [LogElection.Candidate] = []
    /// Whether an eligible replica has kept running since it was in sync, and knows of no damage.
    private var hasUninterruptedReplica = false
    /// False if a broker has become active since the logs were collected.
    private let wereAllAsked: Bool

    init(of key: TopicIDPartition, state: PartitionState, rules: ElectionRules, logs: CollectedLogs) {
        self.state = state
        self.rules = rules
        let active = state.replicas.filter(rules.isActive)
        wereAllAsked = logs.askedBrokers.isSuperset(of: active)
        for broker in active {
            // A log changes only under a leader, or while its broker is down.
            guard let log = logs.logs[key]?[broker], log.leaderEpoch == state.leaderEpoch.rawValue,
                log.brokerEpoch == rules.brokers[broker]?.epoch.rawValue
            else { continue }
            var candidate = LogElection.Candidate(broker: broker, log: ReplicaLog(log))
            candidate.isEligible = eligible.contains(broker)
            candidate.highWatermark = isOutdated(broker) ? 0 : log.highWatermark
            candidate.damageEndOffset = log.damageEndOffset
            candidates.append(candidate)
            if log.hasBeenInSync, candidate.isEligible, candidate.isIntact { hasUninterruptedReplica = true }
        }
    }

    /// The replicas that have all committed records, unless their disks are bad.
    private var eligible: [NodeID] { state.inSyncReplicas + state.eligibleLeaderReplicas }

    /// Whether a replica may have records that the partition has given up: an earlier election went ahead without it, or it is being
    /// added and may have missed tombstones.
    private func isOutdated(_ id: NodeID) -> Bool {
        !eligible.contains(id) && (state.doubtedReplicas.contains(id) || state.addingReplicas.contains(id))
    }

    /// The replicas whose logs are missing from the comparison. A broker that was unregistered, or has not started since a restore,
    /// has no log.
    private var absent: [NodeID] {
        state.replicas.filter { id in
            let hasDisk = rules.brokers[id]?.registration.logDirectories.isEmpty == false
            return hasDisk && !candidates.contains { $0.broker == id }
        }
    }

    /// Whether the log of an eligible replica is at hand, or that of the last leader if none is eligible.
    var isClean: Bool {
        candidates.contains { state.cleanCandidates.contains($0.broker) }
    }

    /// Whether one of the logs has all committed records, even if one disk is bad.
    private var hasCompleteLog: Bool { hasUninterruptedReplica || candidates.count(where: \.isEligible) >= 2 }

    private func mayElect(isOverdue: Bool) -> Bool {
        if hasCompleteLog { return true }
        guard wereAllAsked else { return false }
        if rules.isUncleanAllowed { return true }
        if isClean { return isOverdue || absent.allSatisfy(isOutdated) }
        // The last complete replica has lost its disk. Once all logs are at hand, no better one can appear.
        return candidates.count == state.replicas.count
    }

    /// Returns the partition's state with a leader; nil if the election has to wait.
    ///
    /// - Parameter isOverdue: whether absent replicas have been awaited long enough.
    func elect(isOverdue: Bool) -> PartitionState? {
        guard mayElect(isOverdue: isOverdue), let winner else { return nil }
        var change = PartitionChange(state)
        change.state.election = ElectionResult(
            kind: isClean ? .clean : .unclean, leaderEpoch: state.leaderEpoch.next,
            startOffset: startOffset(for: winner.log), doubtedReplicas: doubtedReplicas(beside: winner.log))
        return change.conclude(rules, .compared(winner: winner.broker))
    }

    private var winner: LogElection.Candidate? {
        let hasEligible = candidates.contains(where: \.isEligible)
        if PlantedBug.shorterLogElected.isOn, hasEligible {
            return candidates.filter(\.isEligible).min { $0.log.endOffset < $1.log.endOffset }
        }
        let current = candidates.filter { !hasEligible || !isOutdated($0.broker) }
        // No checksum covers the epoch of a batch. One that the partition has not reached is damage, and would always win.
        let plausible = current.filter { $0.log.lastEpoch <= state.leaderEpoch }
        let brokers = LogElection(plausible.contains(where: \.isEligible) ? plausible : current).winners
        let best = candidates.filter { brokers.contains($0.broker) }
        return best.first(where: \.isEligible) ?? best.first { $0.broker == state.lastKnownLeader } ?? best.first
    }

    /// The longest log may have missed a deletion that a shorter one has stored.
    private func startOffset(for log: ReplicaLog) -> Int64 {
        let agreeing = candidates.filter { candidate in
            !isOutdated(candidate.broker) && log.hasRecords(of: candidate.log, before: candidate.log.startOffset)
        }
        let highest = agreeing.map(\.log.startOffset).max() ?? 0
        // The leader of the last election may have died before it stored its start.
        let earlier = min(state.election?.startOffset ?? 0, log.endOffset)
        return max(highest, earlier)
    }

    private func doubtedReplicas(beside log: ReplicaLog) -> [NodeID] {
        guard !hasCompleteLog else { return state.doubtedReplicas }
        let diverging = candidates.filter { !log.extends($0.log) }.map(\.broker)
        let found = (absent + diverging).filter { !isOutdated($0) }
        return Set(state.doubtedReplicas + found).sorted()
    }
}

extension ReplicaLog {
    /// The topic has no name here: a comparison needs none.
    fileprivate init(_ log: DescribeElectionsResponse.DescribedLog) {
        self.init(
            partition: TopicPartition(topic: "", partition: log.partitionIndex), topicID: log.topicId,
            startOffset: log.startOffset, endOffset: log.endOffset,
            epochs: log.epochs.map { EpochStart(epoch: LeaderEpoch($0.leaderEpoch), offset: $0.startOffset) })
    }
}
