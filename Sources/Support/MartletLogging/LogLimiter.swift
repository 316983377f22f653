/// Allows one log line in each interval, so that a repeated problem does not fill the log.
public struct LogLimiter: Sendable {
    /// Milliseconds.
    private let interval: Int64
    private var last: Int64?
    private var suppressed = 0

    /// - Parameter interval: milliseconds between two lines.
    public init(interval: Int64) { self.interval = interval }

    /// Returns the number of lines that were suppressed since the last one if a line may be written now; nil if it may
    /// not.
    ///
    /// - Parameter now: milliseconds of a monotonic clock.
    public mutating func admit(at now: Int64) -> Int? {
        if let last, now - last < interval {
            suppressed += 1
            return nil
        }
        defer { (last, suppressed) = (now, 0) }
        return suppressed
    }
}
