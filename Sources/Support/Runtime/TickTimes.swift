/// A histogram of the CPU time that the ticks of an event loop took. Unlike their duration, it does not grow while the thread
/// waits for a processor.
public struct TickTimes: Sendable {
    /// The upper bounds of the buckets.
    public static let bounds = [5, 10, 20, 30, 40, 50, 75, 100, 250, 1_000].map { Interval.milliseconds($0) }

    /// For each of `bounds`, how many ticks took longer.
    public private(set) var longer = [Int](repeating: 0, count: TickTimes.bounds.count)
    /// The CPU time of all ticks.
    public private(set) var total = Interval.zero

    init() {}

    mutating func record(_ cpuTime: Interval) {
        total = total + cpuTime
        for index in longer.indices where cpuTime > TickTimes.bounds[index] { longer[index] += 1 }
    }
}

/// Measures the CPU time of a thread's ticks.
///
/// Reading it is a system call, so that happens at most once a millisecond. A tick may therefore be charged up to a millisecond of
/// the thread's ticks before it.
struct ThreadCPUClock {
    private static let readingInterval = Interval.milliseconds(1)

    private var lastReading: (at: MonotonicTime, cpuTime: Interval)?

    /// Returns the CPU time since the last reading, or nil if that is too recent. Called before the first tick, and after each.
    @inline(__always)
    mutating func lap(at now: MonotonicTime, cpuTime: () -> Interval) -> Interval? {
        let earlier = lastReading
        if let earlier, now - earlier.at < ThreadCPUClock.readingInterval { return nil }
        let reading = cpuTime()
        lastReading = (now, reading)
        return earlier.map { reading - $0.cpuTime }
    }
}
