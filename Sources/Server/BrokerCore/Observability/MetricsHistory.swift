import MartletDiskScheduler
import MartletKafkaProtocol
import MartletMetrics
import MartletRuntime

/// Keeps earlier values of some metrics, so that quantiles and shares of time can be given for the last minutes instead
/// of the whole run. A sample is taken only when the metrics are requested.
struct MetricsHistory {
    /// Quantiles cover at most this time; samples are at least `spacing` apart.
    private static let reach = Interval.seconds(300)
    private static let spacing = Interval.seconds(10)

    private struct Sample {
        let time: MonotonicTime
        let durations: [ApiKey: RequestDurations]
        let syncs: LatencyHistogram
        let busyNanoseconds: Int64
    }

    private var samples: [Sample] = []

    /// Adds a sample of these reports. Returns the difference to the oldest sample within `reach`.
    mutating func add(_ reports: [ShardReport], now: MonotonicTime) -> RecentMetrics {
        samples.removeAll { now - $0.time > MetricsHistory.reach }
        let sample = MetricsHistory.sample(reports, at: now)
        let recent = compare(sample, shards: reports.count)
        if let last = samples.last, now - last.time < MetricsHistory.spacing { return recent }
        samples.append(sample)
        return recent
    }

    private static func sample(_ reports: [ShardReport], at now: MonotonicTime) -> Sample {
        var durations: [ApiKey: RequestDurations] = [:]
        var syncs = LatencyHistogram()
        var busy: Int64 = 0
        for report in reports {
            for (key, counts) in report.apis { durations[key, default: RequestDurations()].merge(counts.durations) }
            syncs.merge(report.disk.syncTimes)
            busy += report.loop.busyNanoseconds
        }
        return Sample(time: now, durations: durations, syncs: syncs, busyNanoseconds: busy)
    }

    private func compare(_ sample: Sample, shards: Int) -> RecentMetrics {
        guard let earlier = samples.first, sample.time > earlier.time else {
            return RecentMetrics(durations: sample.durations, syncs: sample.syncs, idleShare: nil)
        }
        var durations: [ApiKey: RequestDurations] = [:]
        for (key, now) in sample.durations {
            durations[key] = now.since(earlier.durations[key] ?? RequestDurations())
        }
        let elapsed = Double((sample.time - earlier.time).nanoseconds) * Double(shards)
        let busy = Double(sample.busyNanoseconds - earlier.busyNanoseconds)
        return RecentMetrics(
            durations: durations, syncs: sample.syncs.since(earlier.syncs),
            idleShare: min(max(1 - busy / elapsed, 0), 1))
    }
}

/// The metrics of the last few minutes.
struct RecentMetrics: Sendable {
    var durations: [ApiKey: RequestDurations]
    var syncs: LatencyHistogram
    /// The share of time in which the shards had nothing to do, from 0 to 1; nil if there is no earlier sample.
    var idleShare: Double?
}
