import MartletArgumentParsing
import MartletBytes
import MartletCommandSession
import MartletKafkaClientCore
import MartletPlainText
import MartletRuntime

/// Prints on standard error that a partition cannot be written to: once after five seconds of retries, and once when
/// writing succeeds again. Lost connections are reported by `OutageNotice`.
final class RetryNotice {
    private enum State {
        /// No partition fails. Can become `waiting`.
        case idle
        /// A partition fails, and the timer is running. When it fires, the state becomes `warned`, or `idle` if no
        /// partition fails any more.
        case waiting
        /// The warning was printed. Can become `idle`.
        case warned
    }

    static let delay = Interval.seconds(5)

    private let session: ClusterSession
    /// After this many seconds the producer gives up on a record.
    private let limit: Int64
    /// The option that sets the limit.
    private let option: String
    /// Clears the progress line, before a notice is printed.
    private let clear: () -> Void
    private var state = State.idle
    private var failing: [TopicPartition: ClientError] = [:]

    init(_ session: ClusterSession, giveUpAfter limit: Interval, option: String, clear: @escaping () -> Void) {
        self.session = session
        self.limit = limit.milliseconds / 1_000
        self.option = option
        self.clear = clear
    }

    /// Called when an attempt has failed and will be repeated.
    func failed(_ partition: TopicPartition, _ error: ClientError) {
        guard !error.isOfConnection else { return }
        failing[partition] = error
        guard case .idle = state else { return }
        state = .waiting
        session.eventLoop.schedule(after: RetryNotice.delay) { [weak self] in self?.warn() }
    }

    /// Called when a record of the partition was written.
    func written(_ partition: TopicPartition) {
        guard !failing.isEmpty, failing.removeValue(forKey: partition) != nil, failing.isEmpty else { return }
        // In the state `waiting` the timer is still running, and handles partitions that fail again.
        guard case .warned = state else { return }
        state = .idle
        clear()
        session.terminal.writeError("\(partition): writing continues\n")
    }

    private func warn() {
        guard let error = failing.min(by: { $0.key < $1.key })?.value else {
            state = .idle
            return
        }
        state = .warned
        let others = failing.count > 1 ? " (and \(counted(failing.count - 1, "other partition")))" : ""
        clear()
        session.terminal.writeError(
            """
            \(session.terminal.errorStyle.yellow("warning")): \(error)\(others), trying again; records that are not written \
            within \(limit) s are lost (\(option))

            """)
    }
}
