import MartletClocks

/// The rate of a leader's traffic over the last 30 to 60 seconds. It needs no timer, so an idle partition costs nothing.
struct TrafficMeter {
    private static var window: Interval { .seconds(30) }
    /// A shorter time would turn the first batch of a new leader into a high rate.
    private static let shortestMeasurement = Interval.seconds(1)

    private var previousStart: MonotonicTime
    private var currentStart: MonotonicTime
    private var previousBytes: Int64 = 0
    private var currentBytes: Int64 = 0

    init(now: MonotonicTime) {
        previousStart = now
        currentStart = now
    }

    @inline(__always)
    mutating func add(bytes: Int, now: MonotonicTime) {
        if now - currentStart >= TrafficMeter.window { beginWindow(now: now) }
        currentBytes &+= Int64(bytes)
    }

    private mutating func beginWindow(now: MonotonicTime) {
        let isCurrentOutdated = now - currentStart >= TrafficMeter.window * 2
        previousBytes = isCurrentOutdated ? 0 : currentBytes
        previousStart = isCurrentOutdated ? now - TrafficMeter.window : currentStart
        currentBytes = 0
        currentStart = now
    }

    /// Bytes per second.
    func rate(now: MonotonicTime) -> Int64 {
        var meter = self
        meter.add(bytes: 0, now: now)
        let elapsed = max(now - meter.previousStart, TrafficMeter.shortestMeasurement)
        return (meter.previousBytes + meter.currentBytes) * 1_000 / elapsed.milliseconds
    }
}
