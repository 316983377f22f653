import BugInjection
import LogStorage
import Runtime

/// Decides which writes are synced in their segments rather than logged, so that the disk gets their bytes once: large ones, and those
/// of medium size while only one or two logs are written. With more logs, a round of direct syncs would take too long.
struct BypassPolicy {
    /// Bytes.
    private static var large: Int64 { Threshold.writeAheadBypass.isSmall ? 1_024 : 128 << 10 }
    private static var medium: Int64 { large / 4 }
    private static var small: Int64 { large / 16 }
    /// How long it is remembered that more logs were written.
    private static let memory = Interval.milliseconds(100)

    /// The two logs that were written last.
    private var recent: (ObjectIdentifier?, ObjectIdentifier?)
    private var areManyUntil: MonotonicTime?

    /// Is called for each write that could be logged.
    mutating func isSyncedDirectly(_ log: Log, now: MonotonicTime) -> Bool {
        let id = ObjectIdentifier(log)
        let bytes = log.nextWriteBytes
        if id != recent.0 {
            if id != recent.1, recent.1 != nil { areManyUntil = now + BypassPolicy.memory }
            recent = (id, recent.0)
        }
        if let areManyUntil, now < areManyUntil { return bytes >= BypassPolicy.large }
        // A write behind one that waits for a direct sync gains little in the write-ahead log.
        return bytes >= BypassPolicy.medium || bytes >= BypassPolicy.small && log.hasUnloggedWrites
    }
}
