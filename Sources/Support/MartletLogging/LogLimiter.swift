import MartletClocks

/// Allows one log line in each interval, so that a repeated problem does not fill the log.
public struct LogLimiter: Sendable {
    private let interval: Interval
    private var last: MonotonicTime?
    private var suppressed = 0

    /// - Parameter interval: the shortest time between two lines.
    public init(interval: Interval) { self.interval = interval }

    /// Returns the number of lines that were suppressed since the last one if a line may be written now; nil if it may
    /// not.
    public mutating func admit(at now: MonotonicTime) -> Int? {
        if let last, now - last < interval {
            suppressed += 1
            return nil
        }
        defer {
            last = now
            suppressed = 0
        }
        return suppressed
    }
}
