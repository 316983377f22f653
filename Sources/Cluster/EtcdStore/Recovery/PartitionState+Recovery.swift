import MartletBytes
import MartletMetadata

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
