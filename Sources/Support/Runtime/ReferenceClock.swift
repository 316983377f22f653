import Synchronization

/// The time of the other brokers, which keeps one wrong clock from deleting the records of all replicas. Any thread can read it.
///
/// 1. A machine boots with a clock that is a year ahead. `ClockJumpDetector` sees no jump.
/// 2. Its broker becomes a leader, and retention deletes every record.
/// 3. The followers raise their log starts to the leader's.
public final class ReferenceClock: Sendable {
    /// If only two clocks differ, either may be the wrong one.
    private static let minimumReadings = 2

    /// The others' times when the monotonic clock was at zero, in milliseconds since 1970.
    private let earliestOrigin = Atomic<Int64>(WallTime.distantFuture.timestamp)
    private let latestOrigin = Atomic<Int64>(WallTime.distantPast.timestamp)
    /// The same for the latest time that is known to have passed, while the own clock is in doubt.
    private let passedOrigin = Atomic<Int64>(WallTime.distantPast.timestamp)
    /// When that doubt ends, in nanoseconds of the monotonic clock.
    private let doubtEnd = Atomic<Int64>(MonotonicTime.distantPast.nanoseconds)

    public init() {}

    /// Lets a start count like a jump of the clock, if too few brokers have told their time. The doubt ends when two have, or
    /// after a day. One broker can confirm the clock, but not refute it.
    ///
    /// - Parameter knownTime: the time that the last run has believed.
    public func doubtTime(after knownTime: WallTime, at now: MonotonicTime) {
        notePassed(knownTime, at: now)
        doubtEnd.store((now + ClockJumpDetector.probation).nanoseconds, ordering: .releasing)
    }

    private func notePassed(_ time: WallTime, at now: MonotonicTime) {
        passedOrigin.max((time - (now - MonotonicTime.zero)).timestamp, ordering: .relaxed)
    }

    private func endDoubt() { doubtEnd.store(MonotonicTime.distantPast.nanoseconds, ordering: .releasing) }

    /// By how much a time is ahead of what is known to have passed; 0 for at most a minute, and without a doubt.
    public func unconfirmedLead(of wall: WallTime, at now: MonotonicTime) -> Interval {
        guard now.nanoseconds < doubtEnd.load(ordering: .acquiring) else { return .zero }
        let passed = WallTime(timestamp: passedOrigin.load(ordering: .relaxed)) + (now - MonotonicTime.zero)
        return wall > passed + ClockJumpDetector.tolerance ? wall - passed : .zero
    }

    /// Takes the other brokers' times. With too few of them, the clock runs on from its last update.
    public func update(with readings: [WallTime], at now: MonotonicTime) {
        guard let earliest = readings.min(), let latest = readings.max() else { return }
        guard readings.count >= Self.minimumReadings else { return notePassed(latest, at: now) }
        let uptime = now - MonotonicTime.zero
        earliestOrigin.store((earliest - uptime).timestamp, ordering: .relaxed)
        latestOrigin.store((latest - uptime).timestamp, ordering: .relaxed)
        endDoubt()
    }

    /// Forgets the other brokers' times, once they have left the cluster.
    public func reset() {
        earliestOrigin.store(WallTime.distantFuture.timestamp, ordering: .relaxed)
        latestOrigin.store(WallTime.distantPast.timestamp, ordering: .relaxed)
        endDoubt()
    }

    /// By how much a time is ahead of all other brokers, or behind all if it is negative.
    ///
    /// - Returns: 0 for a difference of at most a minute, and nil before the first update.
    public func skew(of wall: WallTime, at now: MonotonicTime) -> Interval? {
        let earliest = WallTime(timestamp: earliestOrigin.load(ordering: .relaxed))
        let latest = WallTime(timestamp: latestOrigin.load(ordering: .relaxed))
        guard earliest != .distantFuture, latest != .distantPast else { return nil }
        let origin = wall - (now - MonotonicTime.zero)
        if origin > latest + ClockJumpDetector.tolerance { return origin - latest }
        if origin < earliest - ClockJumpDetector.tolerance { return origin - earliest }
        return .zero
    }
}
