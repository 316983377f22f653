import Synchronization

/// Lets any thread see for how long a piece of work on another thread has lasted, even if that thread is blocked.
public final class Stopwatch: Sendable {
    private static let stopped = Int64.max

    private let startNanoseconds = Atomic<Int64>(Stopwatch.stopped)

    public init() {}

    public var isRunning: Bool { startNanoseconds.load(ordering: .relaxed) != Stopwatch.stopped }

    public func start(at time: MonotonicTime) { startNanoseconds.store(time.nanoseconds, ordering: .relaxed) }

    public func stop() { startNanoseconds.store(Stopwatch.stopped, ordering: .relaxed) }

    /// The time since `start`; zero after `stop`.
    public func elapsed(at now: MonotonicTime) -> Interval {
        max(now - MonotonicTime(nanoseconds: startNanoseconds.load(ordering: .relaxed)), .zero)
    }
}
