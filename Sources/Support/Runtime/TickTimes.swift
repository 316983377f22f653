/// A histogram of the CPU time that the ticks of an event loop took. Unlike their duration, it does not grow while the thread
/// waits for a processor.
///
/// Reading a thread's CPU time is a system call, so that happens at most once a millisecond. A tick may therefore be
/// charged up to a millisecond of the ticks before it.
public struct TickTimes: Sendable {
    /// The upper bounds of the buckets.
    public static let bounds = [5, 10, 20, 30, 40, 50, 75, 100, 250, 1_000].map { Interval.milliseconds($0) }
    private static let readingInterval = Interval.milliseconds(1)

    /// For each of `bounds`, how many ticks took longer.
    public private(set) var longer = [Int](repeating: 0, count: TickTimes.bounds.count)
    /// The CPU time of all ticks.
    public private(set) var total = Interval.zero
    private var lastReading: (at: MonotonicTime, cpuTime: Interval)?

    init() {}

    /// Called before the first tick, and at the end of each.
    @inline(__always)
    mutating func note(_ now: MonotonicTime, cpuTime: () -> Interval) {
        if let lastReading, now - lastReading.at < TickTimes.readingInterval { return }
        read(cpuTime(), at: now)
    }

    private mutating func read(_ cpuTime: Interval, at now: MonotonicTime) {
        let used = cpuTime - (lastReading?.cpuTime ?? cpuTime)
        lastReading = (now, cpuTime)
        total = total + used
        for index in longer.indices where used > TickTimes.bounds[index] { longer[index] += 1 }
    }
}
