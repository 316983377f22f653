import Synchronization

/// The time of the other brokers, which keeps one wrong clock from deleting the records of all replicas. Any thread can read it.
///
/// 1. A machine boots with a clock that is a year ahead. `ExpiryClock` sees no jump.
/// 2. Its broker becomes a leader, and retention deletes every record.
/// 3. The followers raise their log starts to the leader's.
public final class ReferenceClock: Sendable {
    /// If only two clocks differ, either may be the wrong one.
    private static let minimumReadings = 2

    /// The others' time when the monotonic clock was at zero, in milliseconds since 1970.
    private let originTimestamp = Atomic<Int64>(WallTime.distantFuture.timestamp)

    public init() {}

    /// Takes the latest of the other brokers' times. With too few of them, the clock runs on from its last update.
    public func update(with readings: [WallTime], at now: MonotonicTime) {
        guard readings.count >= Self.minimumReadings, let latest = readings.max() else { return }
        let origin = latest - (now - MonotonicTime.zero)
        originTimestamp.store(origin.timestamp, ordering: .relaxed)
    }

    /// By how much a time is ahead of this clock; nil if that is at most a minute, or before the first update.
    public func lead(of wall: WallTime, at now: MonotonicTime) -> Interval? {
        let origin = WallTime(timestamp: originTimestamp.load(ordering: .relaxed))
        let reference = origin + (now - MonotonicTime.zero)
        guard wall > reference + ExpiryClock.tolerance else { return nil }
        return wall - reference
    }
}
