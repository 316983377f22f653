/// How much work a log directory has had lately.
public struct DiskLoad: Sendable, Equatable {
    /// A smaller load makes no healthy disk slow.
    private static let negligibleBytesPerSecond = 1 << 20
    /// A disk that spends more of its time on large syncs is not several times faster than its load.
    private static let largestSpareShare = 0.25

    public var bytesPerSecond: Int
    /// The share of the time that it has spent on large syncs.
    public var bulkShare: Double

    public init(bytesPerSecond: Int = 0, bulkShare: Double = 0) {
        self.bytesPerSecond = bytesPerSecond
        self.bulkShare = bulkShare
    }

    /// Whether this disk shows that the load of another one is no reason to be slow: it stores at least half as much, and has
    /// time to spare.
    ///
    /// The times of two disks do not show that. A probe waits behind the writes of the logs, and a leader's queue is longer
    /// than that of a follower whose disk is just as busy.
    func easilyStores(bytesPerSecond other: Int) -> Bool {
        guard bulkShare <= DiskLoad.largestSpareShare else { return false }
        return other <= DiskLoad.negligibleBytesPerSecond || other / 2 <= bytesPerSecond
    }
}
