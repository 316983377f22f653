import MartletBytes
import MartletMetrics
import MartletPartitions
import MartletRuntime

extension BrokerReport {
    /// Writes the metrics of compaction, under the names of Kafka's log cleaner.
    func writeCompaction(to writer: inout ExpositionWriter) {
        writePasses(to: &writer)
        writeUncleanable(to: &writer)
        func counter(_ suffix: String, help: String, count: (CompactionReport) -> Int64) {
            writer.begin("martlet_compaction_\(suffix)_total", .counter, help)
            writer.sample(shards.reduce(0) { $0 + count($1.compaction) })
        }
        counter("passes", help: "Finished compactions of a log.") { Int64($0.finished) }
        counter("read_bytes", help: "Bytes of segments before their compaction.") { $0.bytesRead }
        counter("written_bytes", help: "Bytes of segments after their compaction.") { $0.bytesWritten }
    }

    private func writePasses(to writer: inout ExpositionWriter) {
        let passes = shards.flatMap(\.compaction.passes.values)
        func gauge(_ suffix: String, help: String, largestOf values: [Int]) {
            writer.begin("kafka_log_\(suffix)", .gauge, help)
            writer.sample(values.max() ?? 0)
        }
        gauge(
            "logcleaner_max_clean_time_secs",
            help: "Seconds that the last compaction took, in the slowest log directory.",
            largestOf: passes.map { Int($0.duration.milliseconds / 1_000) })
        gauge(
            "logcleaner_max_buffer_utilization_percent",
            help: "Percent of the table of keys that the last compaction used.",
            largestOf: passes.map { percent($0.tableUse) })
        gauge(
            "logcleaner_cleaner_recopy_percent", help: "Percent of the bytes that the last compaction kept.",
            largestOf: passes.map { percent($0.recopied) })
        gauge("logcleaner_deadthreadcount", help: "Always 0: threads for compaction do not die.", largestOf: [0])
        gauge(
            "logcleanermanager_max_dirty_percent",
            help: "Percent of uncompacted bytes, in the log with the highest share.",
            largestOf: shards.flatMap(\.compaction.dirtyRatios.values).map(percent))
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
        func gauge(_ suffix: String, help: String, value: (CompactionReport.Uncleanable) -> Int64) {
            writer.begin("kafka_log_logcleanermanager_uncleanable_\(suffix)", .gauge, help)
            for (path, sum) in zip(directories, sums) { writer.sample(value(sum), [Dimension("logDirectory", path)]) }
        }
        gauge("partitions_count", help: "Partitions that cannot be compacted because of damage.") {
            Int64($0.partitions)
        }
        gauge("bytes", help: "Bytes of partitions that cannot be compacted.") { $0.bytes }
    }

    private func percent(_ share: Double) -> Int { Int(min(max(share, 0), 1) * 100) }
}
