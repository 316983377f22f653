import MartletClocks

/// Measures use per second over a window, as Kafka's `Rate` does.
///
/// A sample begins with the first use after the previous sample is complete, so there are gaps between samples while
/// there is no use. The window reaches back to the start of its oldest sample. If there are fewer samples than the
/// window has, the missing ones count as time without use. So a first burst is measured against the whole window.
public struct RateSensor: Sendable {
    private struct Sample {
        var start: MonotonicTime
        var last: MonotonicTime
        var sum: Double

        init(at now: MonotonicTime) {
            start = now
            last = now
            sum = 0
        }
    }

    /// One sample more than the window has. The oldest one is kept while a part of it lies in the window.
    private var samples: [Sample] = []
    private var current = 0

    public init() {}

    /// Counts an amount. A negative amount takes back what was counted before.
    public mutating func record(_ amount: Double, now: MonotonicTime, _ window: QuotaWindow) {
        if samples.isEmpty {
            samples.append(Sample(at: now))
        } else if now - samples[current].start >= .milliseconds(window.sampleMs) {
            current = (current + 1) % (window.samples + 1)
            if current < samples.count { samples[current] = Sample(at: now) } else { samples.append(Sample(at: now)) }
        }
        samples[current].sum += amount
        samples[current].last = now
    }

    /// The use per second.
    public func rate(now: MonotonicTime, _ window: QuotaWindow) -> Double {
        let (sum, spanMs) = observed(now, window)
        return sum / (spanMs / 1_000)
    }

    /// How long use has to pause until the rate is back at the limit, in milliseconds; 0 if it is not above the limit.
    ///
    /// - Parameter limit: per second, above 0.
    public func throttleMs(above limit: Double, now: MonotonicTime, _ window: QuotaWindow) -> Int64 {
        let (sum, spanMs) = observed(now, window)
        let rate = sum / (spanMs / 1_000)
        return rate > limit ? Int64(clampingRounded: (rate - limit) / limit * spanMs) : 0
    }

    /// The sum of the samples in the window, and the time that they cover in milliseconds.
    private func observed(_ now: MonotonicTime, _ window: QuotaWindow) -> (sum: Double, spanMs: Double) {
        var sum = 0.0
        var start = now
        for sample in samples where now - sample.last < .milliseconds(window.lengthMs) {
            sum += sample.sum
            start = min(start, sample.start)
        }
        let elapsed = (now - start).milliseconds
        let missing = max(Int64(window.samples) - 1 - elapsed / window.sampleMs, 0)
        return (sum, Double(max(elapsed + missing * window.sampleMs, window.sampleMs)))
    }
}

extension Int64 {
    /// Rounds to the nearest integer from 0 to `Int64.max`.
    init(clampingRounded value: Double) {
        let rounded = value.rounded()
        self = rounded < Double(Int64.max) ? Int64(Swift.max(rounded, 0)) : .max
    }
}
