/// The time over which use is measured: a number of samples of equal length, the newest of which is still growing.
public struct QuotaWindow: Equatable, Sendable {
    public let samples: Int
    public let sampleMs: Int64

    /// Limits the number of samples to 1 to 1,000,000, and their length to 1 millisecond to 30 days.
    public init(samples: Int, sampleMs: Int64) {
        self.samples = min(max(samples, 1), 1_000_000)
        self.sampleMs = min(max(sampleMs, 1), 30 * 86_400_000)
    }

    var lengthMs: Int64 { Int64(samples) * sampleMs }

    var seconds: Double { Double(lengthMs) / 1_000 }

    /// The largest use at one time that never causes a pause: the limit times the length of all samples but the newest.
    public func largestUse(_ limit: Double) -> Double {
        limit * Double(max(samples - 1, 1)) * Double(sampleMs) / 1_000
    }
}
