/// A budget that refills with time (KIP-599). A large use leaves a debt, which is paid off at the rate of the quota. A
/// rate over a window would instead count the use until the window has passed.
///
/// The bucket begins full. It holds at most the quota times the length of the window.
public struct TokenBucket: Sendable {
    private var tokens = Double.infinity
    private var filled: Int64 = 0

    public init() {}

    /// The tokens that are left; negative for a debt.
    ///
    /// - Parameters:
    ///   - limit: tokens per second, above 0.
    ///   - now: milliseconds of a monotonic clock.
    public func balance(_ limit: Double, now: Int64, _ window: QuotaWindow) -> Double {
        min(tokens + limit * Double(now - filled) / 1_000, window.seconds * limit)
    }

    public mutating func consume(_ count: Double, _ limit: Double, now: Int64, _ window: QuotaWindow) {
        tokens = balance(limit, now: now, window) - count
        filled = now
    }

    /// How long it takes to pay off the debt, in milliseconds; 0 if there is none.
    public func throttleMs(_ limit: Double, now: Int64, _ window: QuotaWindow) -> Int64 {
        let balance = balance(limit, now: now, window)
        return balance < 0 ? Int64(clampingRounded: -balance / limit * 1_000) : 0
    }
}
