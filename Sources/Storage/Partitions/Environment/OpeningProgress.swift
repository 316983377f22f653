import Synchronization

/// How many logs a broker has opened since its start; any thread may read it at any time.
public final class OpeningProgress: Sendable {
    private let foundLogs = Atomic<Int>(0)
    private let openLogs = Atomic<Int>(0)
    private let failedLogs = Atomic<Int>(0)
    private let readBytes = Atomic<Int64>(0)

    public init() {}

    /// A partition was assigned to this broker, whose log is to be opened.
    func found() { foundLogs.wrappingAdd(1, ordering: .relaxed) }

    /// A log was opened for which so many bytes of it were read and checked.
    func opened(checkedBytes: Int64) {
        openLogs.wrappingAdd(1, ordering: .relaxed)
        readBytes.wrappingAdd(checkedBytes, ordering: .relaxed)
    }

    /// More logs than before cannot be opened; fewer, where `change` is negative.
    func failed(_ change: Int) { failedLogs.wrappingAdd(change, ordering: .relaxed) }

    public var checkedBytes: Int64 { readBytes.load(ordering: .relaxed) }

    public struct Logs: Sendable {
        /// Assigned to this broker since its start.
        public var found: Int
        /// Opened since the start.
        public var open: Int
        /// The logs that cannot be opened now.
        public var failed: Int
    }

    public var logs: Logs {
        Logs(
            found: foundLogs.load(ordering: .relaxed), open: openLogs.load(ordering: .relaxed),
            failed: failedLogs.load(ordering: .relaxed))
    }
}
