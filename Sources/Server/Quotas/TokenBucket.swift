import MartletClocks

/// A budget that refills with time (KIP-599). A large use leaves a debt, which is paid off at the rate of the quota. A
/// rate over a window would instead count the use until the window has passed.
///
/// The bucket begins full. It holds at most the quota times the length of the window.
public struct TokenBucket: Sendable {
    private var tokens = Double.infinity
    private var filled = MonotonicTime.zero

    public init() {}

    /// The tokens that are left; negative for a debt.
    ///
    /// - Parameter limit: tokens per second, above 0.
    public func balance(_ limit: Double, now: MonotonicTime, _ window: QuotaWindow) -> Double {
        let seconds = Double((now - filled).nanoseconds) / 1e9
        return min(tokens + limit * seconds, window.seconds * limit)
    }

    public mutating func consume(_ count: Double, _ limit: Double, now: MonotonicTime, _ window: QuotaWindow) {
        tokens = balance(limit, now: now, window) - count
        filled = now
    }

    /// How long it takes to pay off the debt, in milliseconds; 0 if there is none.
    public func throttleMs(_ limit: Double, now: MonotonicTime, _ window: QuotaWindow) -> Int64 {
        let balance = balance(limit, now: now, window)
        return balance < 0 ? Int64(clampingRounded: -balance / limit * 1_000) : 0
    }
}
