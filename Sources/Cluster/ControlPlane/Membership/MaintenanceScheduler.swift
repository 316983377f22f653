import MartletBytes
import MartletClocks

/// Decides when this broker runs background maintenance: preferred leaders, steps of reassignments and the like.
///
/// The unfenced broker with the lowest id is responsible. Each other broker takes over after a longer delay.
struct MaintenanceScheduler {
    /// How much longer each broker waits than the one before it.
    static let step = Interval.milliseconds(1_000)

    private let nodeID: NodeID
    private var undoneSince: MonotonicTime?

    init(nodeID: NodeID) { self.nodeID = nodeID }

    /// - Parameters:
    ///   - isUndone: whether there is work to do.
    ///   - active: the brokers that may do it.
    /// - Returns: whether this broker has to do the work now.
    mutating func isDue(isUndone: Bool, active: some Sequence<NodeID>, now: MonotonicTime) -> Bool {
        guard isUndone else {
            undoneSince = nil
            return false
        }
        let since = undoneSince ?? now
        undoneSince = since
        var isActive = false
        var before: Int64 = 0
        for id in active {
            if id == nodeID { isActive = true }
            if id < nodeID { before += 1 }
        }
        return isActive && now - since >= MaintenanceScheduler.step * before
    }
}
