import MartletBytes

/// Chooses which moves of a plan begin now.
///
/// Repairs begin at once. Any other move waits until its reason has been in three plans in a row. So a burst of traffic, one
/// wrong figure, or files that a finished move has not deleted yet move nothing. Moves that only even out the brokers also wait
/// until nothing is moving. A disk that is filling up cannot wait for that, since a move may take days.
package struct MoveScheduler {
    /// How many plans in a row must have a reason.
    package static let confirmations = 3
    /// The most partitions that move at a time.
    private static let maximumMoves = 1_000
    /// A broker is given at most what it replicates in this time, or else one partition.
    private static let batchSeconds: Int64 = 300

    /// In how many plans in a row each reason has been.
    private var streaks: [BalancePlan.Reason: Int] = [:]

    package init() {}

    /// - Parameters:
    ///   - cluster: what the plan was made from.
    ///   - throttle: the bytes per second that a broker replicates for moves.
    package mutating func select(from plan: BalancePlan, for cluster: ClusterLoad, throttle: Int64) -> [BalancePlan
        .Move]
    {
        let moving = cluster.partitions.filter(\.isMoving)
        let reasons = Set(plan.moves.map(\.reason)).filter { moving.isEmpty || $0.kind == .diskUsage }
        streaks = Dictionary(uniqueKeysWithValues: reasons.map { ($0, streaks[$0, default: 0] + 1) })
        let due = plan.moves.filter {
            $0.reason.isRepair || streaks[$0.reason, default: 0] >= MoveScheduler.confirmations
        }
        let batchBytes = min(throttle, .max / MoveScheduler.batchSeconds) * MoveScheduler.batchSeconds
        let selected = MoveScheduler.batch(of: due, besides: moving, batchBytes: batchBytes)
        // The next moves have to be confirmed by what is measured after these.
        if !selected.isEmpty { streaks = [:] }
        return selected
    }

    private static func batch(of moves: [BalancePlan.Move], besides moving: [ClusterLoad.Partition], batchBytes: Int64)
        -> [BalancePlan.Move]
    {
        var incomingBytes: [NodeID: Int64] = [:]
        for partition in moving {
            for broker in partition.addingReplicas { incomingBytes[broker, default: 0] += partition.size }
        }
        let movingIDs = Set(moving.map(\.id))
        var freeSlots = maximumMoves - moving.count
        var batch: [BalancePlan.Move] = []
        for move in moves {
            // A move whose target is lost gets another one. It needs no slot, or such moves could take all slots for good.
            let needsSlot = !movingIDs.contains(move.partition)
            guard freeSlots > 0 || !needsSlot else { continue }
            let fits = move.added.allSatisfy { broker in
                let incoming = incomingBytes[broker, default: 0]
                return incoming == 0 || incoming + move.size <= batchBytes
            }
            guard fits else { continue }
            for broker in move.added { incomingBytes[broker, default: 0] += move.size }
            if needsSlot { freeSlots -= 1 }
            batch.append(move)
        }
        return batch
    }
}
