import MartletMetrics
import MartletRuntime

/// For how long each shard has been in its present tick. It is read without the shards.
struct StallReport: Sendable {
    /// By shard.
    private let ticks: [Interval]

    init(_ health: LocalHealth, at now: MonotonicTime) { ticks = health.tickStopwatches.map { $0.elapsed(at: now) } }

    func write(to writer: inout ExpositionWriter) {
        writer.begin(
            "martlet_shard_stall_seconds", .gauge,
            "Age of the iteration of a shard's event loop that has not ended. It grows while the shard is blocked.")
        for (index, tick) in ticks.enumerated() {
            writer.sample(Double(tick.nanoseconds) / 1e9, [Dimension("shard", String(index))])
        }
    }
}
