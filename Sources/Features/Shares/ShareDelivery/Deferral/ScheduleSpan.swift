import MartletBugInjection
import MartletBytes
import MartletClocks
import MartletCollections

/// A record that waits for its time. Records leave the schedule in this type's order.
struct ScheduledRecord: Comparable, Sendable {
    let due: WallTime
    let offset: Int64

    static let beforeAll = ScheduledRecord(due: WallTime(timestamp: -1), offset: 0)

    static func < (left: Self, right: Self) -> Bool { (left.due, left.offset) < (right.due, right.offset) }
}

extension ScheduledRecord {
    init(from cursor: inout ByteCursor) throws(DecodeError) {
        due = WallTime(timestamp: try cursor.varlong())
        offset = try cursor.varlong()
    }

    func write(to writer: inout ByteWriter) {
        writer.writeVarlong(due.timestamp)
        writer.writeVarlong(offset)
    }
}

/// The scheduled records in a range of offsets.
///
/// A record of the range is scheduled if `rules` give it a time after the `watermark`. That is all that has to be
/// stored. Memory has only the earliest records, and a scan of the range finds the next ones before they are needed.
struct ScheduleSpan: Equatable, Sendable {
    /// The settings at the time when the group reached the span's records. A later change must not give them other times:
    /// one that moved below the watermark would be lost.
    struct Rules: Equatable, Sendable {
        let delays: DelayRules
        /// Whether records with a key are in `KeyQueues` instead.
        let excludesKeys: Bool
    }

    /// A scan of the whole span, which takes many reads.
    private struct Rescan: Equatable, Sendable {
        var position: Int64
        var found = EarliestRecords()
        /// The records before `position` that are still scheduled.
        var count: Int64 = 0
        var firstOffset: Int64?
        var dueTimes = DueTimeHistogram()

        /// False for a record that the scan has passed in vain, because the log has lost it.
        func hasCounted(_ record: ScheduledRecord) -> Bool { record.offset < position && found.mayContain(record) }
    }

    /// Records are looked for so long before they are due.
    static let scanLead = Interval.seconds(30)

    let rules: Rules
    private(set) var offsets: Range<Int64>
    /// The last record that has left the span.
    private(set) var watermark = ScheduledRecord.beforeAll
    /// How many records are scheduled. It serves only reports, since the log may have lost some.
    private(set) var count: Int64 = 1
    /// No record is due after this time.
    private var lastDueTime: WallTime
    private var cached = EarliestRecords()
    /// nil in a loaded span, until its first scan has ended.
    private var dueTimes: DueTimeHistogram?
    private var rescan: Rescan?
    /// Whether the record at the first offset may have left. Reports would take that offset for the oldest unfinished job.
    private(set) var mayStartLater = false

    init(first record: ScheduledRecord, rules: Rules) {
        self.rules = rules
        offsets = record.offset..<record.offset + 1
        lastDueTime = record.due
        cached.insert(record)
        dueTimes = DueTimeHistogram()
        dueTimes?.add(record.due)
    }

    var isEmpty: Bool { cached.records.isEmpty && cached.horizon == nil }
    var cachedCount: Int { cached.records.count + (rescan?.found.records.count ?? 0) }
    /// The earliest record, if it is in memory.
    var first: ScheduledRecord? { cached.records.first }
    /// No record is due before this time.
    var nextDueTime: WallTime { (first ?? cached.horizon)?.due ?? lastDueTime }

    /// It is exact if all due records are in memory. Otherwise it is as precise as a `DueTimeHistogram`.
    func count(dueAfter wall: WallTime) -> Int64 {
        guard lastDueTime > wall else { return 0 }
        let dueCount = cached.records.partitionPoint { $0.due > wall } - cached.records.startIndex
        let atMost = max(count - Int64(dueCount), 0)
        guard let dueTimes, hasUncachedRecords(dueBy: wall) else { return atMost }
        return min(dueTimes.count, atMost)
    }

    /// Brings `count(dueAfter:)` up to date.
    mutating func refreshCount(wall: WallTime) {
        if hasUncachedRecords(dueBy: wall) { dueTimes?.advance(to: wall) }
    }

    private func hasUncachedRecords(dueBy wall: WallTime) -> Bool { (cached.horizon?.due ?? .distantFuture) <= wall }

    /// With an eighth of the offsets in memory, a span is scanned about 16 times before it is empty.
    private func cacheLimit(for size: CacheSize) -> Int {
        guard !Threshold.shareDeferral.isSmall else { return 4 }
        return min(Int(max(offsets.length / 8, 8 << 10)), size.recordsOfSpan)
    }

    // MARK: Adding and removing

    mutating func append(_ record: ScheduledRecord) {
        offsets = offsets.lowerBound..<record.offset + 1
        count += 1
        lastDueTime = max(lastDueTime, record.due)
        cached.insert(record)
        dueTimes?.add(record.due)
    }

    mutating func sort(cacheSize: CacheSize) { cached.sort(keeping: cacheLimit(for: cacheSize)) }

    mutating func removeFirst() {
        guard let record = cached.popFirst() else { preconditionFailure("only a record in memory can be due") }
        watermark = record
        if record.offset == offsets.lowerBound { mayStartLater = true }
        count = max(count - 1, 0)
        if rescan?.hasCounted(record) == true { rescan?.count -= 1 }
    }

    /// Forgets the records from `end` on. The span has to begin before that.
    mutating func truncate(to end: Int64) {
        guard end < offsets.upperBound else { return }
        offsets = offsets.lowerBound..<end
        // The scan counts them anew. With too high a count it would report the rest as deleted.
        count = 0
        cached = EarliestRecords(noneDueBefore: nextDueTime)
        recount()
    }

    // MARK: Scanning

    /// Where the span's scan begins or goes on.
    var scanOffset: Int64 { rescan?.position ?? offsets.lowerBound }

    var isRescanning: Bool { rescan != nil }

    func needsScan(wall: WallTime, cacheSize: CacheSize) -> Bool {
        guard !isRescanning else { return true }
        guard let horizon = cached.horizon else { return false }
        return cached.records.count <= cacheLimit(for: cacheSize) / 2 && horizon.due <= wall + Self.scanLead
    }

    /// Begins a scan, although the next records may be known.
    mutating func recount() { rescan = Rescan(position: offsets.lowerBound) }

    /// Takes the next part of the span's scan, which begins at `scanOffset`.
    ///
    /// - Returns: how many records have turned out to be missing from the log.
    mutating func apply(_ scan: LogScan, cacheSize: CacheSize) -> Int64 {
        var progress = rescan.take() ?? Rescan(position: offsets.lowerBound)
        for scanned in scan.records.prefix(while: { $0.offset < offsets.upperBound }) {
            guard let record = scheduledRecord(for: scanned) else { continue }
            progress.found.insert(record)
            progress.dueTimes.add(record.due)
            progress.count += 1
            if progress.firstOffset == nil { progress.firstOffset = record.offset }
        }
        progress.found.sort(keeping: cacheLimit(for: cacheSize))
        progress.position = scan.offsets.upperBound
        guard progress.position >= offsets.upperBound else {
            rescan = progress
            return 0
        }
        return finish(progress)
    }

    /// Lets the span begin at its first scheduled record, by a scan that has its first offset.
    ///
    /// A rescan has to end first. It counts the deleted records, and a restart repeats it only while the span begins among them.
    mutating func moveStart(by scan: LogScan) {
        guard scan.offsets.contains(offsets.lowerBound), !isRescanning else { return }
        let own = scan.records.lazy.filter { [offsets] in offsets.contains($0.offset) }
        let found = own.first { scheduledRecord(for: $0) != nil }
        let start = min(found?.offset ?? scan.offsets.upperBound, offsets.upperBound - 1)
        mayStartLater = found == nil && scan.offsets.upperBound < offsets.upperBound
        offsets = start..<offsets.upperBound
    }

    /// Does the same without a scan, if all records of the span are in memory.
    mutating func moveStartByCache() {
        guard mayStartLater, !isRescanning, cached.horizon == nil else { return }
        guard let start = cached.records.lazy.map(\.offset).min() else { return }
        offsets = start..<offsets.upperBound
        mayStartLater = false
    }

    /// Returns nil unless this record of the span is still scheduled.
    func scheduledRecord(for scanned: ScannedRecord) -> ScheduledRecord? {
        if rules.excludesKeys, scanned.key != nil { return nil }
        guard case .at(let due) = rules.delays.deliveryTime(of: scanned) else { return nil }
        let record = ScheduledRecord(due: WallTime(timestamp: due), offset: scanned.offset)
        if PlantedBug.watermarkIgnoresOffset.isOn, record.due == watermark.due { return nil }
        return record > watermark ? record : nil
    }

    private mutating func finish(_ rescan: Rescan) -> Int64 {
        cached = rescan.found
        dueTimes = rescan.dueTimes
        // Records have left the span while the scan ran.
        while let first, first <= watermark { _ = cached.popFirst() }
        if let firstOffset = rescan.firstOffset, firstOffset > offsets.lowerBound {
            offsets = firstOffset..<offsets.upperBound
        }
        // That record may have left too.
        mayStartLater = true
        let previousCount = count
        count = max(rescan.count, Int64(cached.records.count))
        return max(previousCount - count, 0)
    }

    // MARK: Storing

    init(from cursor: inout ByteCursor, within limits: Range<Int64>) throws(DecodeError) {
        offsets = try cursor.offsets(within: limits)
        rules = Rules(delays: try DelayRules(from: &cursor), excludesKeys: try cursor.bool())
        watermark = try ScheduledRecord(from: &cursor)
        mayStartLater = true
        count = try cursor.varlong(atLeast: 0, atMost: offsets.length)
        cached = EarliestRecords(noneDueBefore: WallTime(timestamp: try cursor.varlong()))
        lastDueTime = WallTime(timestamp: try cursor.varlong())
    }

    func write(to writer: inout ByteWriter, after previousEnd: Int64) {
        writer.write(offsets, after: previousEnd)
        rules.delays.write(to: &writer)
        writer.write(rules.excludesKeys)
        watermark.write(to: &writer)
        writer.writeVarlong(min(count, offsets.length))
        writer.writeVarlong(nextDueTime.timestamp)
        writer.writeVarlong(lastDueTime.timestamp)
    }
}

/// The earliest records of a larger set.
private struct EarliestRecords: Equatable, Sendable {
    /// All records of the set that come before `horizon`. They are in order after `sort`.
    private(set) var records: ArraySlice<ScheduledRecord> = []
    /// No record that is left out comes before this one; nil if none is left out.
    private(set) var horizon: ScheduledRecord?
    private var isSorted = true

    init() {}

    /// Makes a cache that has none of the set's records.
    init(noneDueBefore time: WallTime) { horizon = ScheduledRecord(due: time, offset: -1) }

    /// Whether the set may have the record. The cache has to be sorted.
    func mayContain(_ record: ScheduledRecord) -> Bool {
        if let horizon, record >= horizon { return true }
        let index = records.partitionPoint { $0 >= record }
        return index < records.endIndex && records[index] == record
    }

    mutating func insert(_ record: ScheduledRecord) {
        if let horizon, record >= horizon { return }
        if let last = records.last, record < last { isSorted = false }
        records.append(record)
    }

    mutating func sort(keeping limit: Int) {
        if !isSorted { records.sort() }
        isSorted = true
        guard records.count > limit else { return }
        horizon = records[records.startIndex + limit]
        // The copy frees the memory of the others.
        records = ArraySlice(Array(records.prefix(limit)))
    }

    mutating func popFirst() -> ScheduledRecord? {
        precondition(isSorted, "the watermark must not pass a scheduled record")
        return records.popFirst()
    }
}
