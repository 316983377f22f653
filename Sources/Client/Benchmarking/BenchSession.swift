import MartletKafkaClientCore
import MartletRuntime

/// What a benchmark runs on, and the callbacks by which it reports.
package final class BenchSession {
    package enum Event {
        /// So many records are written before the measurement.
        case filling(records: Int)
        /// The throughput and the latencies of the last seconds.
        case progress(recordsPerSecond: Double, bytesPerSecond: Double, latency: LatencyDistribution)
        case measured(BenchReport)
        /// So many records were acknowledged, but not read in time.
        case unread(records: Int)
        case failed(ClientError)
        /// From now on an interrupt is to call this.
        case interruptible(() -> Void)
    }

    package enum Outcome {
        case success, failure, interrupted
        /// The benchmark could not begin.
        case notStarted(ClientError)
    }

    let client: Client
    let eventLoop: EventLoop
    /// Whether there are `progress` events.
    let measuresProgress: Bool
    let report: (Event) -> Void
    let finish: (Outcome) -> Void

    package init(
        client: Client, eventLoop: EventLoop, measuresProgress: Bool, report: @escaping (Event) -> Void,
        finish: @escaping (Outcome) -> Void
    ) {
        self.client = client
        self.eventLoop = eventLoop
        self.measuresProgress = measuresProgress
        self.report = report
        self.finish = finish
    }
}
