import ArgumentParsing
import PlainText
import Runtime

/// Prints the throughput and latency of a running benchmark every few seconds.
final class ProgressNotes {
    private static let interval = Interval.seconds(5)

    private let session: ClusterSession
    private let isEnabled: Bool
    private var since: MonotonicTime?
    private var records = 0
    private var bytes = 0
    private var latency = LatencyDistribution()

    init(_ session: ClusterSession, isEnabled: Bool) {
        self.session = session
        self.isEnabled = isEnabled
    }

    /// Counts a finished record. `now` is the time at which it was finished.
    func count(bytes: Int, latency nanoseconds: Int64?, now: MonotonicTime) {
        guard isEnabled else { return }
        records += 1
        self.bytes += bytes
        if let nanoseconds { latency.record(nanoseconds: nanoseconds) }
        let since = since ?? now
        self.since = since
        if now - since >= ProgressNotes.interval { say((now - since).nanoseconds, now) }
    }

    private func say(_ nanoseconds: Int64, _ now: MonotonicTime) {
        let seconds = Double(nanoseconds) / 1e9
        var text = "\(grouped(Int(Double(records) / seconds))) records/s"
        text += ", \(tenths(Double(bytes) / seconds / 1_048_576)) MiB/s"
        if let half = latency.quantile(0.5) {
            text += ", p50 \(durationText(half)), max \(durationText(latency.maximum))"
        }
        session.terminal.writeError("\(session.terminal.errorStyle.dim(text))\n")
        since = now
        (records, bytes, latency) = (0, 0, LatencyDistribution())
    }
}
