import MartletClocks
import MartletCollections

/// Delays transfers so that they have at most a number of bytes per second on average (KIP-956).
public final class RateLimit {
    /// A raised limit takes effect after this time at the latest.
    private static let longestPauseMs = 1_000.0

    private let environment: any RemoteEnvironment
    private var waiting = Deque<(bytes: Int, transfer: () -> Void)>()
    /// The bytes of the transfers that have begun, as far as the limit had not allowed them yet at `debtTime`.
    private var debt = 0.0
    private var debtTime: MonotonicTime
    private var isPaused = false

    /// Positive. The largest value means no limit.
    public var bytesPerSecond = Int64.max

    init(environment: any RemoteEnvironment) {
        self.environment = environment
        debtTime = environment.now
    }

    /// Runs `transfer` when it is its turn, which is at once without a limit.
    func admit(bytes: Int, _ transfer: @escaping () -> Void) {
        if bytesPerSecond == .max, waiting.isEmpty { return transfer() }
        waiting.append((bytes, transfer))
        if !isPaused { beginTransfers() }
    }

    private func beginTransfers() {
        isPaused = true
        let bytesPerMs = Double(bytesPerSecond) / 1_000
        let now = environment.now
        let elapsedMs = Double((now - debtTime).nanoseconds) / 1e6
        debt = max(debt - bytesPerMs * elapsedMs, 0)
        debtTime = now
        // Timers count whole milliseconds, so the bytes of one are free.
        while debt < bytesPerMs, let next = waiting.popFirst() {
            debt += Double(next.bytes)
            next.transfer()
        }
        isPaused = !waiting.isEmpty
        guard isPaused else { return }
        let pauseMs = min(debt / bytesPerMs, Self.longestPauseMs)
        environment.schedule(after: .milliseconds(Int64(pauseMs))) { [self] in beginTransfers() }
    }
}
