import MartletRuntime

/// Tells whether one shard writes to more than two logs of a directory at present. It is an input of `WriteRoute`.
struct RecentLogs {
    /// How long a write to a third log is remembered.
    private static let memory = Interval.milliseconds(100)

    private var last: ObjectIdentifier?
    private var secondLast: ObjectIdentifier?
    private var areManyUntil: MonotonicTime?

    /// Counts a write that the write-ahead log could take.
    mutating func recordWrite(to log: ObjectIdentifier, now: MonotonicTime) {
        guard log != last else { return }
        let isThirdLog = secondLast != nil && log != secondLast
        if isThirdLog { areManyUntil = now + RecentLogs.memory }
        secondLast = last
        last = log
    }

    func areMany(now: MonotonicTime) -> Bool {
        guard let areManyUntil else { return false }
        return now < areManyUntil
    }
}
