import Glibc

/// How much a log event matters. The raw values are those of swift-log's `Logger.Level`.
public enum KafkaLogLevel: String, CaseIterable, Comparable, Sendable {
    /// A usual change, such as a rebalance.
    case info
    /// A problem that the client works around, such as a broken connection or a failed automatic commit.
    case warning
    /// Records were not written, or may not be.
    case error

    private var severity: Int {
        switch self {
        case .info: 0
        case .warning: 1
        case .error: 2
        }
    }

    public static func < (left: Self, right: Self) -> Bool { left.severity < right.severity }
}

/// Gets the events that no call can return or throw. See <doc:Services>.
///
/// It is shaped like swift-log's `LogHandler`. It is mostly called on the client's thread, so it must not block.
public protocol KafkaLogHandler: Sendable {
    /// - Parameters:
    ///   - level: how much the event matters.
    ///   - message: is the same for all events of a kind.
    ///   - metadata: what differs, with keys such as `broker`, `group`, `topic`, `partition` and `error`.
    func log(level: KafkaLogLevel, message: String, metadata: [String: String])
}

/// Writes each event as a line to standard error.
public struct StandardErrorLogHandler: KafkaLogHandler {
    /// Events below this level are dropped.
    public var minimumLevel: KafkaLogLevel

    public init(minimumLevel: KafkaLogLevel = .warning) { self.minimumLevel = minimumLevel }

    public func log(level: KafkaLogLevel, message: String, metadata: [String: String]) {
        guard level >= minimumLevel else { return }
        let fields = metadata.sorted { $0.key < $1.key }.map { " \($0.key)=\($0.value.debugDescription)" }
        let line = "MartletClient \(level): \(message)\(fields.joined())\n"
        _ = write(STDERR_FILENO, line, line.utf8.count)
    }
}
