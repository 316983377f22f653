import MartletClocks

/// A logger for events that clients can cause in any number. It writes a limited number of lines of each message in a
/// second. After that second it logs how many lines were omitted.
public struct LimitedLogger: Sendable {
    private struct Kind {
        let message: String
        let level: LogLevel
        var began: MonotonicTime
        var written = 0
        var omitted = 0
    }

    private static let second = Interval.seconds(1)

    public let logger: Logger
    private let limit: Int
    private var kinds: [Kind] = []

    /// - Parameter limit: the largest number of lines of one message in a second.
    public init(_ logger: Logger, limit: Int = 10) {
        self.logger = logger
        self.limit = limit
    }

    /// - Parameter message: one of a small number of fixed texts. Anything that differs from line to line belongs in the
    ///   metadata.
    public mutating func info(_ message: String, at now: MonotonicTime, metadata: @autoclosure () -> LogMetadata) {
        log(.info, message, at: now, metadata: metadata())
    }

    /// Writes a warning within the same limit.
    public mutating func warning(_ message: String, at now: MonotonicTime, metadata: @autoclosure () -> LogMetadata) {
        log(.warning, message, at: now, metadata: metadata())
    }

    /// Writes an error within the same limit.
    public mutating func error(_ message: String, at now: MonotonicTime, metadata: @autoclosure () -> LogMetadata) {
        log(.error, message, at: now, metadata: metadata())
    }

    private mutating func log(
        _ level: LogLevel, _ message: String, at now: MonotonicTime, metadata: @autoclosure () -> LogMetadata
    ) {
        guard logger.isEnabled(level) else { return }
        let index = index(of: message, level, now)
        if now - kinds[index].began >= LimitedLogger.second {
            logOmitted(index)
            kinds[index].began = now
            kinds[index].written = 0
        }
        guard kinds[index].written < limit else {
            kinds[index].omitted += 1
            return
        }
        kinds[index].written += 1
        logger.log(level: level, message, metadata: metadata())
    }

    /// Logs how many lines were omitted in the seconds that are over. Call it at intervals.
    public mutating func settle(at now: MonotonicTime) {
        for index in kinds.indices where now - kinds[index].began >= LimitedLogger.second { logOmitted(index) }
    }

    private mutating func index(of message: String, _ level: LogLevel, _ now: MonotonicTime) -> Int {
        if let known = kinds.firstIndex(where: { $0.message == message }) { return known }
        kinds.append(Kind(message: message, level: level, began: now))
        return kinds.count - 1
    }

    private mutating func logOmitted(_ index: Int) {
        let omitted = kinds[index].omitted
        guard omitted > 0 else { return }
        kinds[index].omitted = 0
        logger.log(
            level: kinds[index].level, "\(kinds[index].message), further lines omitted",
            metadata: ["count": LogValue(omitted)]
        )
    }
}
