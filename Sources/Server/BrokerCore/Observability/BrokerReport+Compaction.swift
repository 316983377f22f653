import Bytes
import MartletMetrics
import Partitions
import Runtime

extension BrokerReport {
    /// Writes the metrics of compaction, under the names of Kafka's log cleaner.
    func writeCompaction(to writer: inout ExpositionWriter) {
        writePasses(to: &writer)
        writeUncleanable(to: &writer)
        let counters: [(String, String, (CompactionReport) -> Int64)] = [
            ("passes", "Finished compactions of a log.", { Int64($0.finished) }),
            ("read_bytes", "Bytes of segments before their compaction.", \.bytesRead),
            ("written_bytes", "Bytes of segments after their compaction.", \.bytesWritten),
        ]
        for (suffix, help, count) in counters {
            writer.begin("martlet_compaction_\(suffix)_total", .counter, help)
            writer.sample(shards.reduce(0) { $0 + count($1.compaction) })
        }
    }

    private func writePasses(to writer: inout ExpositionWriter) {
        let passes = shards.flatMap(\.compaction.passes.values)
        let gauges: [(String, String, Int)] = [
            (
                "logcleaner_max_clean_time_secs",
                "Seconds that the last compaction took, in the slowest log directory.",
                passes.map { Int($0.duration.milliseconds / 1_000) }.max() ?? 0
            ),
            (
                "logcleaner_max_buffer_utilization_percent",
                "Percent of the table of keys that the last compaction used.",
                passes.map { percent($0.tableUse) }.max() ?? 0
            ),
            (
                "logcleaner_cleaner_recopy_percent", "Percent of the bytes that the last compaction kept.",
                passes.map { percent($0.recopied) }.max() ?? 0
            ),
            ("logcleaner_deadthreadcount", "Always 0: threads for compaction do not die.", 0),
            (
                "logcleanermanager_max_dirty_percent",
                "Percent of uncompacted bytes, in the log with the highest share.",
                shards.flatMap(\.compaction.dirtyRatios.values).map(percent).max() ?? 0
            ),
        ]
        for (suffix, help, value) in gauges {
            writer.begin("kafka_log_\(suffix)", .gauge, help)
            writer.sample(value)
        }
        if let last = shards.compactMap(\.compaction.lastLook).min() {
            writer.begin(
                "kafka_log_logcleanermanager_time_since_last_run_ms", .gauge,
                "Milliseconds since the last search for a log to compact.")
            writer.sample(max((MonotonicTime.current() - last).milliseconds, 0))
        }
    }

    private func writeUncleanable(to writer: inout ExpositionWriter) {
        var sums = directories.map { _ in CompactionReport.Uncleanable() }
        for (index, found) in shards.flatMap(\.compaction.uncleanable) where sums.indices.contains(index.rawValue) {
            sums[index.rawValue].partitions += found.partitions
            sums[index.rawValue].bytes += found.bytes
        }
        let gauges: [(String, String, (CompactionReport.Uncleanable) -> Int64)] = [
            ("partitions_count", "Partitions that cannot be compacted because of damage.", { Int64($0.partitions) }),
            ("bytes", "Bytes of partitions that cannot be compacted.", \.bytes),
        ]
        for (suffix, help, value) in gauges {
            writer.begin("kafka_log_logcleanermanager_uncleanable_\(suffix)", .gauge, help)
            for (path, sum) in zip(directories, sums) { writer.sample(value(sum), [Dimension("logDirectory", path)]) }
        }
    }

    private func percent(_ share: Double) -> Int { Int(min(max(share, 0), 1) * 100) }
}
