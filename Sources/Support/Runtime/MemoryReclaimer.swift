/// Closes the connections of one event loop that hold memory without progress, but only while others lack memory.
///
/// A connection is watched while it is up to its peer to free its memory. `TransferProgress` says when it is stalled.
final class MemoryReclaimer {
    private struct Holder {
        let connection: Connection
        var progress: TransferProgress
        /// The connection's `movedBytes` at the last check.
        var movedBytes: Int
    }

    private static let checkInterval = Interval.milliseconds(100)

    private unowned let eventLoop: EventLoop
    private var holders: [Holder] = []
    /// The budget's `demandCount` at the last check.
    private var seenDemands = 0
    private var memory: MemoryBudget { eventLoop.memory }

    init(of eventLoop: EventLoop) {
        self.eventLoop = eventLoop
        eventLoop.onEnd { [unowned self] in holders = [] }
    }

    func watch(_ connection: Connection) {
        if holders.isEmpty {
            seenDemands = memory.demandCount
            scheduleCheck()
        }
        connection.isWatchedForStalls = true
        let progress = TransferProgress(now: eventLoop.now)
        holders.append(Holder(connection: connection, progress: progress, movedBytes: connection.movedBytes))
    }

    /// The timer runs exactly while there are holders.
    private func scheduleCheck() {
        eventLoop.schedule(after: Self.checkInterval) { [unowned self] in
            check()
            if !holders.isEmpty { scheduleCheck() }
        }
    }

    private func check() {
        for holder in holders { holder.connection.isWatchedForStalls = holder.connection.holdsMemoryForPeer }
        holders.removeAll { !$0.connection.isWatchedForStalls }
        for index in holders.indices { recordProgress(of: &holders[index]) }

        let demands = memory.demandCount
        guard demands != seenDemands else { return }
        seenDemands = demands
        reclaim(from: holders.filter(isStalled).map(\.connection))
    }

    private func recordProgress(of holder: inout Holder) {
        let connection = holder.connection
        holder.progress.record(
            movedBytes: connection.movedBytes &- holder.movedBytes, heldBytes: connection.charged.total,
            now: eventLoop.now)
        holder.movedBytes = connection.movedBytes
    }

    private func isStalled(_ holder: Holder) -> Bool {
        guard let timeout = holder.connection.options.stallTimeout else { return false }
        return holder.progress.isStalled(after: timeout, now: eventLoop.now)
    }

    /// Closes the largest first, until there is ample room again.
    private func reclaim(from stalled: [Connection]) {
        var others: [Connection] = []
        for connection in stalled {
            if eventLoop.overdraft != connection.id {
                others.append(connection)
            } else if eventLoop.starved.contains(where: { $0.input.frame != nil }) {
                connection.shut(.memoryReclaimed)
            }
        }
        var missingOutput = memory.limit / 8 - memory.outputRoom
        var missingTotal = memory.counted - memory.limit / 8 * 5
        var reclaimable = others.reduce(0) { $0 + $1.charged.total }
        for connection in others.sorted(by: { $0.charged.total > $1.charged.total }) {
            // Peers that hold next to nothing together are not the cause. A slow disk may be.
            guard reclaimable >= memory.limit / 256 else { return }
            let charge = connection.charged
            reclaimable -= charge.total
            guard missingTotal > 0 || (missingOutput > 0 && charge.output > 0) else { continue }
            connection.shut(.memoryReclaimed)
            missingTotal -= charge.total
            missingOutput -= charge.output
        }
    }
}

extension Connection {
    /// Whether the connection holds memory that only its peer can free: by reading, by sending the rest of a frame, or by
    /// not asking the handler to wait.
    var holdsMemoryForPeer: Bool {
        guard charged.total > 0, options.stallTimeout != nil, !isExemptFromBudget, state != .closed else {
            return false
        }
        if outputWait != nil { return true }
        if input.frame != nil, stops.isEmpty { return true }
        guard charged.total > MemoryBudget.smallOutputBytes, !isWaitingForOutputMemory else { return false }
        return handler?.isWaitingByRequest == true
    }
}
