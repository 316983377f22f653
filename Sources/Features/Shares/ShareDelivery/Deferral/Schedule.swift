import MartletBugInjection
import MartletBytes
import MartletClocks

/// The records of a partition that wait for their time, apart from those that `KeyQueues` has.
///
/// There can be many millions, so they are not stored one by one: the log has their times already. The schedule divides
/// the offsets into spans, and each `ScheduleSpan` stores only up to which time its records have left the schedule.
/// `wall` is in milliseconds since 1970.
struct Schedule: Equatable, Sendable {
    var cacheSize = CacheSize.full
    /// In the order of their offsets.
    private var spans: [ScheduleSpan] = []
    /// Whether the last span may grow. It may only while the group has judged all records behind it by its rules.
    private var isLastSpanOpen = false
    /// No scheduled record is due before this time. Like `isRescanning`, it saves each fetch and each acknowledgement
    /// several walks over the spans.
    private(set) var nextDueTime: WallTime?
    /// Whether the scan of some span is under way.
    private var isRescanning = false
    /// Whether the last span has got records that are not sorted yet.
    private var isAdding = false
    /// Whether the first span's first record is being looked for.
    private var isFindingStart = false

    var isEmpty: Bool { spans.isEmpty }
    /// No scheduled record has a lower offset.
    var startOffset: Int64? { spans.first?.offsets.lowerBound }
    var count: Int64 { spans.indices.reduce(0) { $0 + spans[$1].count } }
    /// How many records the spans have in memory.
    var cachedCount: Int { spans.indices.reduce(0) { $0 + spans[$1].cachedCount } }

    /// How many records are not due yet. While due records wait in large numbers, it may be a little too high.
    func count(dueAfter wall: WallTime) -> Int64 {
        guard mayHaveRecords(dueBy: wall) else { return count }
        return spans.reduce(0) { $0 + $1.count(dueAfter: wall) }
    }

    /// Brings `count(dueAfter:)` up to date.
    mutating func refreshCount(wall: WallTime) {
        for index in spans.indices { spans[index].refreshCount(wall: wall) }
    }

    /// The first time after `wall` at which a span has its next record due.
    func nextDueTime(after wall: WallTime) -> WallTime? {
        guard mayHaveRecords(dueBy: wall) else { return nextDueTime }
        return spans.lazy.map(\.nextDueTime).filter { $0 > wall }.min()
    }

    private func mayHaveRecords(dueBy time: WallTime) -> Bool { (nextDueTime ?? .distantFuture) <= time }

    /// Derives `nextDueTime` and `isRescanning` from the spans, after any change of them.
    private mutating func summarizeSpans() {
        nextDueTime = spans.indices.lazy.map { [spans] in spans[$0].nextDueTime }.min()
        isRescanning = spans.indices.contains { spans[$0].isRescanning }
    }

    func contains(_ record: ScannedRecord) -> Bool {
        spans.contains { $0.offsets.contains(record.offset) && $0.scheduledRecord(for: record) != nil }
    }

    /// Short spans are quick to scan again. Their length doubles with every 16, which keeps their number small.
    private var longestSpan: Int64 {
        let shortest: Int64 = Threshold.shareDeferral.isSmall ? 24 : 64 << 10
        return shortest << min(spans.count / 16, 24)
    }

    /// Closes the last span if the group now judges records by other rules.
    mutating func adopt(_ rules: ScheduleSpan.Rules) {
        if spans.last?.rules != rules, !PlantedBug.scheduleSpanOutlivesRules.isOn { isLastSpanOpen = false }
    }

    // MARK: Adding and removing

    /// Takes a record that the group has just reached. Call `finishAdding()` after the last of them.
    ///
    /// - Returns: false if the record is due, and needs no place in the schedule.
    mutating func add(_ record: ScheduledRecord, under rules: ScheduleSpan.Rules, wall: WallTime) -> Bool {
        if let start = spans.last?.offsets.lowerBound, record.offset - start >= longestSpan { isLastSpanOpen = false }
        let last = spans.count - 1
        // Even a due record has to join: the next scan of the span would take it for a scheduled one.
        if isLastSpanOpen, record > spans[last].watermark {
            spans[last].append(record)
            isAdding = true
            return true
        }
        guard record.due > wall else { return false }
        // If a span is open here, its watermark lies in the future, because the clock has gone back.
        if isLastSpanOpen, PlantedBug.scheduleTrustsClock.isOn { return false }
        finishAdding()
        spans.append(ScheduleSpan(first: record, rules: rules))
        isLastSpanOpen = true
        isAdding = true
        return true
    }

    /// Sorts the added records all at once. Until then, none may be removed.
    mutating func finishAdding() {
        guard isAdding else { return }
        isAdding = false
        spans[spans.count - 1].sort(cacheSize: cacheSize)
        summarizeSpans()
    }

    /// Removes the earliest record that is due, in memory and wanted, and returns its offset. A record that is not wanted
    /// keeps the rest of its span waiting.
    mutating func popFirst(dueBy wall: WallTime, where isWanted: (_ offset: Int64) -> Bool) -> Int64? {
        guard mayHaveRecords(dueBy: wall) else { return nil }
        var earliest: (index: Int, record: ScheduledRecord)?
        for index in spans.indices {
            guard let record = spans[index].first, record.due <= wall, isWanted(record.offset) else { continue }
            if let earliest, earliest.record < record { continue }
            earliest = (index, record)
        }
        guard let earliest else { return nil }
        spans[earliest.index].removeFirst()
        removeSpanIfEmpty(at: earliest.index)
        summarizeSpans()
        return earliest.record.offset
    }

    private mutating func removeSpanIfEmpty(at index: Int) {
        guard spans[index].isEmpty else { return }
        if index == spans.count - 1 { isLastSpanOpen = false }
        spans.remove(at: index)
    }

    // MARK: Scanning

    /// The offset at which the most urgent span has to be scanned, of those that lie in `readable`.
    func nextScanOffset(in readable: Range<Int64>, wall: WallTime) -> Int64? {
        guard isRescanning || mayHaveRecords(dueBy: wall + ScheduleSpan.scanLead) else { return nil }
        let candidates = spans.lazy.filter {
            $0.needsScan(wall: wall, cacheSize: cacheSize) && readable.contains($0.scanOffset)
        }
        return candidates.min { $0.nextDueTime < $1.nextDueTime }?.scanOffset
    }

    /// Continues the scan of the span that has asked for it.
    ///
    /// - Returns: how many scheduled records have turned out to be missing from the log.
    mutating func apply(_ scan: LogScan) -> Int64 {
        guard let index = spans.firstIndex(where: { $0.scanOffset == scan.offsets.lowerBound }) else { return 0 }
        let missing = spans[index].apply(scan, cacheSize: cacheSize)
        removeSpanIfEmpty(at: index)
        summarizeSpans()
        return missing
    }

    /// Makes `startOffset` that of a scheduled record, or asks for the scans that will.
    mutating func findStart() {
        if !spans.isEmpty { spans[0].moveStartByCache() }
        isFindingStart = spans.first.map { $0.mayStartLater && !$0.isRescanning } ?? false
    }

    /// Where the next of those scans begins.
    var startScanOffset: Int64? { isFindingStart ? startOffset : nil }

    mutating func moveStart(by scan: LogScan) {
        if !spans.isEmpty { spans[0].moveStart(by: scan) }
        findStart()
    }

    /// Has the spans counted again that begin below an offset, because the log has removed records there.
    mutating func recount(below offset: Int64) {
        for index in spans.indices where spans[index].offsets.lowerBound < offset { spans[index].recount() }
        summarizeSpans()
    }

    /// Forgets the records from `offset` on.
    mutating func rewind(to offset: Int64) {
        isLastSpanOpen = false
        spans.removeAll { $0.offsets.lowerBound >= offset }
        if let last = spans.indices.last { spans[last].truncate(to: offset) }
        summarizeSpans()
    }

    // MARK: Storing

    init() {}

    init(from cursor: inout ByteCursor, below nextOffset: Int64) throws(DecodeError) {
        let count = try cursor.varlong(atLeast: 0, atMost: Int64(cursor.remaining))
        for _ in 0..<count {
            let previousEnd = spans.last?.offsets.upperBound ?? 0
            spans.append(try ScheduleSpan(from: &cursor, within: previousEnd..<nextOffset))
        }
        isLastSpanOpen = try cursor.bool() && !spans.isEmpty
        summarizeSpans()
    }

    func write(to writer: inout ByteWriter) {
        writer.writeVarlong(Int64(spans.count))
        var previousEnd: Int64 = 0
        for span in spans {
            span.write(to: &writer, after: previousEnd)
            previousEnd = span.offsets.upperBound
        }
        writer.write(isLastSpanOpen)
    }
}
