import MartletBytes
import MartletMetadata

/// Finds the replicas of a partition that may lead after an offline recovery.
///
/// The in-sync replicas of a copy may be outdated, so the logs decide, as in Kafka's unclean recovery (KIP-966): the highest leader
/// epoch, and then the highest end offset. Of equal ones the log with the highest start wins: the others have missed a deletion.
struct LogElection {
    struct Candidate {
        let broker: NodeID
        let log: ReplicaLog
        /// The leader epoch in which the broker has led last, if its own copy shows it as the last leader; else `unknown`.
        var ledIn = LeaderEpoch.unknown
    }

    /// The brokers that have the best log, in the order of the candidates. Empty if there is no candidate.
    let winners: [NodeID]

    init(_ candidates: [Candidate]) {
        let best = LogElection.best(of: candidates)?.log
        let equals = candidates.filter { $0.log.lastEpoch == best?.lastEpoch && $0.log.endOffset == best?.endOffset }
        let start = equals.map(\.log.startOffset).max()
        winners = equals.filter { $0.log.startOffset == start }.map(\.broker)
    }

    private static func best(of candidates: [Candidate]) -> Candidate? {
        guard var best = candidates.max(by: { $0.rank < $1.rank }) else { return nil }
        // A leader commits records of earlier epochs before it has any of its own. They count, and not those that a leader in
        // between has written in their place and never committed.
        let reached = candidates.filter { $0.rank == best.rank }.reduce(best.log.lastEpoch) { max($0, $1.ledIn) }
        let later = candidates.filter { $0.ledIn > reached && best.log.contradicts($0.log) }
        if let leader = later.max(by: { $0.ledIn < $1.ledIn }) { best = leader }
        // Retention and DeleteRecords can leave a log without records, and so without an epoch.
        let emptied = candidates.filter { $0.log.epochs.isEmpty && $0.log.endOffset >= best.log.endOffset }
        return emptied.max { $0.rank < $1.rank } ?? best
    }
}

extension LogElection.Candidate {
    fileprivate var rank: (LeaderEpoch, Int64) { (log.lastEpoch, log.endOffset) }
}

extension ReplicaLog {
    /// Whether this log has records of a later epoch where the other one has its last records.
    fileprivate func contradicts(_ other: ReplicaLog) -> Bool {
        guard !other.epochs.isEmpty, let next = epochs.first(where: { $0.epoch > other.lastEpoch }) else {
            return false
        }
        return next.offset < other.endOffset
    }
}

extension PartitionState {
    /// The leader epoch in which a broker leads, or has led if the partition has had no leader since; else `unknown`.
    func lastLeadership(of broker: NodeID) -> LeaderEpoch {
        if leader == broker { return leaderEpoch }
        return leader == .none && lastKnownLeader == broker ? LeaderEpoch(leaderEpoch.rawValue &- 1) : .unknown
    }

    /// The replicas that have all committed records, according to this state.
    var completeReplicas: [NodeID] {
        replicas.filter { inSyncReplicas.contains($0) || eligibleLeaderReplicas.contains($0) || $0 == lastKnownLeader }
    }

    /// Leaves the partition without a leader, and lets only the given replicas become it when their brokers start.
    mutating func awaitLeader(among winners: [NodeID], hasEligibleReplicas: Bool) {
        // A replica that is being added may begin anew at its broker's start.
        let settled = winners.filter { !addingReplicas.contains($0) }
        let able = settled.isEmpty ? winners : settled
        addingReplicas.removeAll(where: able.contains)
        inSyncReplicas = hasEligibleReplicas ? [] : able
        eligibleLeaderReplicas = hasEligibleReplicas ? able : []
        leader = .none
        lastKnownLeader = able.first ?? .none
    }
}
