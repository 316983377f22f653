/// A group's lag over time.
public struct LagSeries: Sendable, Equatable {
    /// The time of the first slot, in milliseconds since 1970.
    public let startTime: Int64
    /// Milliseconds from one slot to the next.
    public let interval: Int64
    /// Records, by slot; nil where no sample was taken.
    public let lags: [Int64?]
}

/// A period in which a group's lag was far above its usual level. Times are those of samples, in milliseconds since 1970.
public struct LagEpisode: Sendable, Equatable {
    /// The last sample with the usual lag before the episode; nil if the series begins within the episode.
    public let beganAfter: Int64?
    /// The first sample of the episode.
    public let beganBy: Int64
    public let peakTime: Int64
    /// Records.
    public let peakLag: Int64
    /// The first sample with the usual lag after the episode; nil if there is none yet.
    public let endedBy: Int64?
}

extension LagSeries {
    private typealias Sample = (time: Int64, lag: Int64)

    /// The highest lag has to be so many records above the lowest one, and so many times as high.
    private static let minimumRise: Int64 = 10
    private static let minimumRatio: Int64 = 4
    /// A lag that rises more often than this does so as a matter of course, such as between two commits.
    private static let maximumRises = 8
    private static let maximumEpisodes = 3

    /// The episodes with the highest peaks, in the order of time. A series that is flat or only fluctuates has none.
    ///
    /// An episode is found where the lag is above a tenth of the series' range. It then extends in both directions to
    /// where the lag is usual, so that a slow rise is dated to its start.
    public var episodes: [LagEpisode] {
        var samples: [Sample] = []
        for (index, lag) in lags.enumerated() {
            if let lag { samples.append((startTime + Int64(index) * interval, lag)) }
        }
        let sorted = samples.map(\.lag).sorted()
        guard let lowest = sorted.first, let highest = sorted.last else { return [] }
        guard highest - lowest >= Self.minimumRise, highest >= lowest * Self.minimumRatio else { return [] }

        let threshold = lowest + (highest - lowest) / 10
        let rises = Self.runs(in: samples, above: threshold)
        guard rises.count <= Self.maximumRises else { return [] }
        // The lag of a group that keeps up spreads about as far above its median as below it.
        let low = sorted.filter { $0 <= threshold }
        let median = low[(low.count - 1) / 2]
        let spread = max(2 * (median - lowest), min(Self.minimumRise, (highest - lowest) / 1_000))
        let usual = min(lowest + spread, threshold)

        let found = Self.runs(in: samples, above: usual).map { Self.episode(at: $0, in: samples) }
        let highestFirst = found.filter { $0.peakLag > threshold }.sorted { $0.peakLag > $1.peakLag }
        return highestFirst.prefix(Self.maximumEpisodes).sorted { $0.beganBy < $1.beganBy }
    }

    /// The ranges of consecutive samples whose lag is above a level.
    private static func runs(in samples: [Sample], above level: Int64) -> [Range<Int>] {
        Array(samples.indices(where: { $0.lag > level }).ranges)
    }

    private static func episode(at run: Range<Int>, in samples: [Sample]) -> LagEpisode {
        var peak = samples[run.lowerBound]
        for sample in samples[run] where sample.lag > peak.lag { peak = sample }
        return LagEpisode(
            beganAfter: samples[..<run.lowerBound].last?.time, beganBy: samples[run.lowerBound].time,
            peakTime: peak.time, peakLag: peak.lag, endedBy: samples[run.upperBound...].first?.time)
    }
}
