/// Keeps the open files of a shard's logs below a limit: those used longest ago are closed first.
public final class LogDescriptors {
    /// Files that may be open.
    public let limit: Int
    private var used: [ObjectIdentifier: Log] = [:]
    private var clock: UInt64 = 0
    /// The clock, and the number of logs in `used`, at the end of the last `trim`.
    private var trimmed: (clock: UInt64, count: Int) = (0, 0)
    private var isOverLimit = false

    public init(limit: Int) {
        precondition(limit > 0, "some files have to be open")
        self.limit = limit
    }

    /// Logs that may hold open files.
    public var count: Int { used.count }

    /// Marks a log as used in this tick. It may open files then.
    public func touch(_ log: Log) {
        clock += 1
        if log.lastUse == 0 { used[ObjectIdentifier(log)] = log }
        log.lastUse = clock
    }

    /// Removes a log that is closed or moves to another shard.
    public func remove(_ log: Log) {
        used[ObjectIdentifier(log)] = nil
        log.lastUse = 0
    }

    /// Whether so many logs have opened files since the last `trim` that the next one should not wait.
    public var isTrimUrgent: Bool { used.count - trimmed.count > limit / 8 }

    /// Closes files of idle logs, down to three quarters of the limit if it is exceeded. For the end of a tick.
    public func trim() {
        guard clock != trimmed.clock || isOverLimit else { return }
        isOverLimit = false
        defer { trimmed = (clock, used.count) }
        // A log has up to three files for its active segment.
        guard used.count > limit / 3 else { return }
        var open = used.values.reduce(0) { $0 + $1.openFileCount }
        guard open > limit else { return }
        let oldestFirst = used.values.map { (lastUse: $0.lastUse, log: $0) }.sorted { $0.lastUse < $1.lastUse }
        for (_, log) in oldestFirst where open > limit * 3 / 4 {
            open -= log.openFileCount
            log.closeIdleFiles()
            open += log.openFileCount
            if log.openFileCount == 0 { remove(log) }
        }
        // Logs that are busy have kept their files, so the next call has to look again.
        if open > limit { isOverLimit = true }
    }
}
