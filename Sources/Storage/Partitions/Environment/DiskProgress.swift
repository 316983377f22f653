public import MartletBytes
public import MartletRuntime
import Synchronization

/// What the shards have seen of one log directory's work. It tells a busy disk from one that hangs, and any thread can read it.
public final class DiskProgress: Sendable {
    /// For how long a directory counts as saturated after it has last held a writer back.
    private static let saturationPeriod = DiskBacklog.period * 2
    /// How long a write or a sync may be overdue while other syncs of its directory end. After that it counts as a stall.
    private static let longestOverdue = Interval.seconds(30)
    /// A sync of so many bytes measures the disk's rate. A smaller one measures its latency.
    private static let bulkBytes = 128 << 10

    private let bytes = Atomic(0)
    private let bulkNanoseconds = Atomic<Int64>(0)
    private let overrunShards = Atomic(0)
    private let lastSync = Atomic(MonotonicTime.distantPast.nanoseconds)
    private let lastSaturation = Atomic(MonotonicTime.distantPast.nanoseconds)
    private let overdueSince = Atomic(MonotonicTime.distantFuture.nanoseconds)

    public init() {}

    /// The bytes of records that have become durable since the start.
    public var storedBytes: Int { bytes.load(ordering: .relaxed) }

    /// How long large syncs have taken since the start, summed over the shards.
    public var bulkTime: Interval { .nanoseconds(bulkNanoseconds.load(ordering: .relaxed)) }

    /// Whether producers have exceeded the limit of a shard's backlog by as much again.
    var isOverrun: Bool { overrunShards.load(ordering: .relaxed) > 0 }

    /// Whether a write or a sync takes longer than the backlog explains.
    public var hasOverdueWork: Bool { time(of: overdueSince) < .distantFuture }

    /// Whether writers have lately had to wait for the disk.
    public func isSaturated(at now: MonotonicTime) -> Bool {
        now - time(of: lastSaturation) <= DiskProgress.saturationPeriod
    }

    /// For how long the directory has made no progress: neither its probe nor a sync of its logs has ended.
    ///
    /// - Parameter probeAge: the age of the probe that is under way; zero if there is none.
    public func stall(probeAge: Interval, at now: MonotonicTime) -> Interval {
        var stall = min(probeAge, now - time(of: lastSync))
        // One sync may have to store the whole backlog.
        if isSaturated(at: now - stall) { stall = stall - DiskBacklog.period }
        // The gate closes at twice the limit, and the requests that have passed it come on top.
        if isOverrun { stall = stall - DiskBacklog.period * 2 }
        return max(stall, now - time(of: overdueSince) - DiskProgress.longestOverdue, .zero)
    }

    private func time(of nanoseconds: borrowing Atomic<Int64>) -> MonotonicTime {
        MonotonicTime(nanoseconds: nanoseconds.load(ordering: .relaxed))
    }

    // MARK: For the shards

    func noteSync(storedBytes: Int, duration: Interval, at now: MonotonicTime) {
        if storedBytes >= DiskProgress.bulkBytes {
            bulkNanoseconds.wrappingAdd(duration.nanoseconds, ordering: .relaxed)
        }
        bytes.wrappingAdd(storedBytes, ordering: .relaxed)
        lastSync.store(now.nanoseconds, ordering: .relaxed)
    }

    /// The calls of each shard alternate, and begin with true.
    func setOverrun(_ isOverrun: Bool) { overrunShards.wrappingAdd(isOverrun ? 1 : -1, ordering: .relaxed) }

    func noteSaturation(at now: MonotonicTime) { lastSaturation.store(now.nanoseconds, ordering: .relaxed) }

    /// Each shard repeats this every second, as long as it has such work.
    func noteOverdueWork(since time: MonotonicTime) { overdueSince.min(time.nanoseconds, ordering: .relaxed) }

    func noteEndOfOverdueWork() { overdueSince.store(MonotonicTime.distantFuture.nanoseconds, ordering: .relaxed) }
}

/// The log directories that have made no progress for `martlet.disk.timeout.ms`.
public struct HangingDirectories: Sendable, Equatable {
    public var directories: Set<DirectoryIndex> = []
    /// Whether other brokers are to take over their partitions.
    public var areLeftToOthers = false

    public init() {}
}
