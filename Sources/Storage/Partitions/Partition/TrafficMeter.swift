/// The rate of a leader's traffic over the last 30 to 60 seconds. It needs no timer, so an idle partition costs nothing.
///
/// Times are milliseconds of a monotonic clock.
struct TrafficMeter {
    private static let window: Int64 = 30_000
    /// A shorter time would turn the first batch of a new leader into a high rate.
    private static let shortestMeasurement: Int64 = 1_000

    private var previousStart: Int64
    private var currentStart: Int64
    private var previousBytes: Int64 = 0
    private var currentBytes: Int64 = 0

    init(now: Int64) {
        previousStart = now
        currentStart = now
    }

    @inline(__always)
    mutating func add(bytes: Int, now: Int64) {
        if now - currentStart >= TrafficMeter.window { beginWindow(now: now) }
        currentBytes &+= Int64(bytes)
    }

    private mutating func beginWindow(now: Int64) {
        let isCurrentOutdated = now - currentStart >= 2 * TrafficMeter.window
        previousBytes = isCurrentOutdated ? 0 : currentBytes
        previousStart = isCurrentOutdated ? now - TrafficMeter.window : currentStart
        currentBytes = 0
        currentStart = now
    }

    /// Bytes per second.
    func rate(now: Int64) -> Int64 {
        var meter = self
        meter.add(bytes: 0, now: now)
        let elapsed = max(now - meter.previousStart, TrafficMeter.shortestMeasurement)
        return (meter.previousBytes + meter.currentBytes) * 1_000 / elapsed
    }
}
