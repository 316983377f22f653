import MartletRuntime
import Synchronization

/// A rate limiter, shared by the shards, for the bytes that are replicated or moved.
public final class ReplicationPace: Sendable {
    /// When the bytes transferred so far are paid for, in nanoseconds of the monotonic clock.
    private let paid = Atomic<Int64>(0)
    private let credit: Interval
    private let maximumPause: Interval

    /// - Parameters:
    ///   - credit: how much of the time without fetches allows for more of them later.
    ///   - maximumPause: the longest pause, whatever was replicated. So a change of the limit takes effect after that
    ///     time at the latest.
    init(credit: Interval = .zero, maximumPause: Interval = .forever) {
        self.credit = credit
        self.maximumPause = maximumPause
    }

    /// Counts transferred bytes.
    ///
    /// - Returns: how long to wait before more is.
    @discardableResult
    func transferred(_ bytes: Int64, bytesPerSecond: Int64, now: MonotonicTime) -> Interval {
        let price = Interval.nanoseconds(Int64(min(Double(bytes) / Double(bytesPerSecond) * 1e9, 1e18)))
        let earliest = now.nanoseconds - credit.nanoseconds
        let latest = (now + maximumPause).nanoseconds
        var before = paid.load(ordering: .relaxed)
        while true {
            let after = min(max(before, earliest) + price.nanoseconds, latest)
            let (exchanged, original) = paid.compareExchange(expected: before, desired: after, ordering: .relaxed)
            if exchanged { return .nanoseconds(max(after - now.nanoseconds, 0)) }
            before = original
        }
    }

    /// How long to wait before more is transferred.
    func pause(at now: MonotonicTime) -> Interval {
        .nanoseconds(max(paid.load(ordering: .relaxed) - now.nanoseconds, 0))
    }
}

/// The paces of replicas under a throttle (KIP-73): `leader.replication.throttled.rate` and
/// `follower.replication.throttled.rate`.
public struct ReplicationPaces: Sendable {
    /// Limits what this broker sends as a leader.
    let leader = ReplicationPace(credit: .seconds(1), maximumPause: .seconds(10))
    /// Limits what this broker fetches as a follower.
    let follower = ReplicationPace(credit: .seconds(1), maximumPause: .seconds(10))
}
