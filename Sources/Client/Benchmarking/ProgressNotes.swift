import MartletRuntime

/// Reports the throughput and latency of a running benchmark every few seconds.
final class ProgressNotes {
    private static let interval = Interval.seconds(5)

    private let session: BenchSession
    private let isEnabled: Bool
    private var since: MonotonicTime?
    private var records = 0
    private var bytes = 0
    private var latency = LatencyDistribution()

    init(_ session: BenchSession) {
        self.session = session
        isEnabled = session.measuresProgress
    }

    /// Counts a finished record. `now` is the time at which it was finished.
    func count(bytes: Int, latency nanoseconds: Int64?, now: MonotonicTime) {
        guard isEnabled else { return }
        records += 1
        self.bytes += bytes
        if let nanoseconds { latency.record(nanoseconds: nanoseconds) }
        let since = since ?? now
        self.since = since
        if now - since >= ProgressNotes.interval { report((now - since).nanoseconds, now) }
    }

    private func report(_ nanoseconds: Int64, _ now: MonotonicTime) {
        let seconds = Double(nanoseconds) / 1e9
        session.report(
            .progress(
                recordsPerSecond: Double(records) / seconds, bytesPerSecond: Double(bytes) / seconds, latency: latency))
        since = now
        records = 0
        bytes = 0
        latency = LatencyDistribution()
    }
}
