import MartletBytes
import MartletKafkaMessages
import MartletRecords
import MartletShareDelivery

/// A partition's log in memory, with real batches, and what a `DeferralModelRun` expects of each record.
struct JobLog {
    struct Job {
        enum Header {
            case absent
            case time(Int64)
            case garbage
        }

        let key: UInt8?
        let timestamp: Int64
        let header: Header
        /// The times that the job has under all the settings with which the group may have reached it.
        var dueTimes: ClosedRange<Int64> = 0...0
        /// Whether some of those settings refuse its header, and whether all do.
        var mayBeRefused = false
        var mustBeRefused = true
        /// Whether all settings since it was written have an order, and whether some do.
        var isAlwaysOrdered = true
        var isEverOrdered = false

        init(key: UInt8?, timestamp: Int64, header: Header, under rules: DeferralRules) {
            self.key = key
            self.timestamp = timestamp
            self.header = header
            let due = dueTime(under: rules.delays) ?? 0
            dueTimes = due...due
            add(rules.delays)
            add(isOrdered: rules.isOrdered)
        }

        mutating func add(_ delays: DelayRules) {
            let due = dueTime(under: delays)
            dueTimes = min(dueTimes.lowerBound, due ?? 0)...max(dueTimes.upperBound, due ?? 0)
            mayBeRefused = mayBeRefused || due == nil
            mustBeRefused = mustBeRefused && due == nil
        }

        mutating func add(isOrdered: Bool) {
            isAlwaysOrdered = isAlwaysOrdered && isOrdered
            isEverOrdered = isEverOrdered || isOrdered
        }

        /// Returns nil if the job is refused.
        private func dueTime(under delays: DelayRules) -> Int64? {
            let earliest = delays.fixed > 0 ? timestamp + delays.fixed : 0
            guard delays.longest > 0 else { return earliest }
            switch header {
            case .absent: return earliest
            case .time(let time): return time > timestamp + delays.longest ? nil : max(time, earliest)
            case .garbage: return nil
            }
        }

        fileprivate var headers: [RecordHeader] {
            switch header {
            case .absent: []
            case .time(let time): [RecordHeader(key: DeliverAtHeader.name, value: DeliverAtHeader.value(for: time))]
            case .garbage: [RecordHeader(key: DeliverAtHeader.name, value: Array("soon".utf8))]
            }
        }
    }

    /// By offset, with the deleted ones.
    var jobs: [Job] = []
    var start: Int64 = 0
    private(set) var cleanedOffset: Int64 = 0
    private var compacted: Set<Int64> = []
    private var batches: [(offsets: Range<Int64>, bytes: [UInt8])] = []

    var end: Int64 { Int64(jobs.count) }

    subscript(offset: Int64) -> Job { jobs[Int(offset)] }

    /// Whether the record is neither deleted nor compacted away.
    func has(_ offset: Int64) -> Bool { offset >= start && !compacted.contains(offset) }

    /// Removes whole batches, but never the last one.
    mutating func compact(removing shouldRemove: () -> Bool) {
        for index in batches.indices.dropLast().reversed() where shouldRemove() {
            compacted.formUnion(batches.remove(at: index).offsets)
        }
        cleanedOffset = end
    }

    mutating func append(_ batch: [Job], compression: Compression) {
        var options = BatchBuilder.Options()
        options.compression = compression
        var builder = BatchBuilder(options)
        for job in batch {
            _ = builder.append(timestamp: job.timestamp, key: job.key.map { [$0] }, value: [], headers: job.headers)
        }
        var bytes = builder.finish(scratch: CodecScratch()).all.bytes
        // A batch begins with its base offset, which its checksum does not cover.
        withUnsafeBytes(of: end.bigEndian) { bytes.replaceSubrange(0..<8, with: $0) }
        batches.append((end..<end + Int64(batch.count), bytes))
        jobs += batch
    }

    /// Scans some batches, as a leader does.
    func scan(from offset: Int64, batchCount: Int) -> LogScan? {
        guard offset >= start else { return LogScan(ofEmpty: offset..<start) }
        let bytes = batches.drop { $0.offsets.upperBound <= offset }.prefix(batchCount).flatMap(\.bytes)
        return bytes.withUnsafeBytes { LogScan(of: offset..<end, in: $0, skipping: AbortedTransactionFilter([])) }
    }
}
