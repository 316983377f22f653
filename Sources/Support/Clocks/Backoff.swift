/// Exponential backoff: the wait doubles with each failure in a row, up to a maximum.
public struct Backoff: Sendable {
    private let initial: Interval
    private let maximum: Interval
    /// The failures that `next` has counted since the last `reset`.
    public private(set) var failures = 0

    /// - Parameters:
    ///   - initial: the wait after the first failure.
    ///   - maximum: the longest wait without jitter. It also limits the first one.
    public init(initial: Interval, maximum: Interval) {
        self.initial = initial
        self.maximum = maximum
    }

    /// The wait after `count` failures in a row, for a caller that counts them itself. A count below 1 is taken as 1.
    public func wait(afterFailures count: Int) -> Interval {
        let doublings = min(max(count, 1) - 1, 62)
        return min(initial * (Int64(1) << doublings), maximum)
    }

    /// Counts a failure, and returns how long to wait.
    public mutating func next() -> Interval {
        failures += 1
        return wait(afterFailures: failures)
    }

    /// Counts a failure, and returns a wait with a jitter of 20 % either way, so that many clients do not retry at once.
    public mutating func next(using generator: inout some RandomNumberGenerator) -> Interval {
        let wait = next()
        let nanoseconds = Double(max(wait.nanoseconds, 0)) * Double.random(in: 0.8...1.2, using: &generator)
        return nanoseconds < Double(Int64.max) ? .nanoseconds(Int64(nanoseconds)) : .forever
    }

    /// Makes the next wait the initial one again.
    public mutating func reset() { failures = 0 }
}
