import MartletBugInjection
import MartletBytes
import MartletClocks
import MartletCollections

/// Keys of an ordered group that have nothing but scheduled records, such as a reminder for each of a million customers.
///
/// They are too many for each write of the state, so only memory has them. A new leader finds them in the log by this rule: a record
/// waits here if its key has no `KeyQueue`, and its time is after the `watermark`. Each record meets the rule by itself, so the log
/// may lose any of them. A key gets a `KeyQueue` again when its first record is due, or when another record joins it.
///
/// The rule must not hold for a finished record. So the watermark rises to each record that a key delivers, and no key delivers a record
/// that would raise it past one that waits here.
struct ScheduledKeys {
    private struct Due: Comparable {
        let record: ScheduledRecord
        let key: KeyHash

        static func < (left: Self, right: Self) -> Bool { left.record < right.record }
    }

    private struct Start: Comparable {
        let offset: Int64
        let key: KeyHash

        static func < (left: Self, right: Self) -> Bool { left.offset < right.offset }
    }

    /// With so many records the group reaches no further one with a key. They take up to about 300 MB.
    static var maximumCount: Int64 { Threshold.shareDeferral.isSmall ? 30 : 1_500_000 }
    /// A key with more records stays a `KeyQueue`. This is no more than the smallest cache of one.
    static var maximumRecordsOfKey: Int { Threshold.shareDeferral.isSmall ? 2 : 8 }

    /// No record that a key has delivered from the offset `watermarkStart` on comes after this one.
    private var watermark = ScheduledRecord.beforeAll
    private var watermarkStart: Int64
    /// The number of records. During the scan it is the stored one.
    private(set) var count: Int64 = 0
    /// The record that is due first, and the lowest offset; nil if there is no record. During the scan they are lower bounds.
    private(set) var first: (record: ScheduledRecord, offset: Int64)?
    /// No record is due after this time.
    private var lastDueTime = WallTime(timestamp: 0)
    /// The offsets that a new leader has not scanned yet. Until it has, nobody knows which keys are here.
    private(set) var unscanned: Range<Int64>?

    /// The records of each key, in the order of their offsets.
    private var records: [KeyHash: [ScheduledRecord]] = [:]
    /// These have an entry for each key, and outdated ones for keys that were removed.
    private var byTime = Heap<Due, Void>()
    private var byOffset = Heap<Start, Void>()
    private var dueTimes = DueTimeHistogram()

    /// - Parameter offset: no key has delivered a record from this offset on.
    init(startingAt offset: Int64) { watermarkStart = offset }

    var isEmpty: Bool { first == nil }
    var isFull: Bool { count >= Self.maximumCount }
    var isScanning: Bool { unscanned != nil }

    /// Whether the key waits here. That is not known during the scan.
    func hasRecords(of key: KeyHash) -> Bool { records[key] != nil }

    /// Whether this record of a key without a `KeyQueue` waits here.
    func contains(_ record: ScheduledRecord) -> Bool {
        guard let first else { return false }
        return record.offset >= first.offset && record > watermark
    }

    /// How many records are not due yet. If some are overdue, it is as precise as a `DueTimeHistogram`.
    func count(dueAfter wall: WallTime) -> Int64 {
        guard let first, lastDueTime > wall else { return 0 }
        return isScanning || first.record.due > wall ? count : dueTimes.count
    }

    /// Brings `count(dueAfter:)` up to date.
    mutating func refreshCount(wall: WallTime) { dueTimes.advance(to: wall) }

    // MARK: The watermark

    /// Whether a key may deliver a record, or has to wait until the earlier ones have left.
    func allowsDelivery(of record: ScheduledRecord) -> Bool {
        guard let first, record.offset >= watermarkStart else { return true }
        return record < first.record
    }

    mutating func noteDelivery(of record: ScheduledRecord) {
        if record.offset >= watermarkStart { watermark = max(watermark, record) }
    }

    // MARK: Adding and removing

    /// Whether a key with these records can wait here. Their times must not fall: its first record is then due when it returns.
    func accepts(_ waiting: [ScheduledRecord]) -> Bool {
        guard let head = waiting.first, waiting.count <= Self.maximumRecordsOfKey, !isScanning else { return false }
        let isInOrder = zip(waiting, waiting.dropFirst()).allSatisfy { $0 < $1 }
        return isInOrder && head.offset >= watermarkStart && head > watermark
    }

    /// Adds a key whose records it `accepts`.
    mutating func add(_ waiting: [ScheduledRecord], of key: KeyHash) {
        records[key] = waiting
        count += Int64(waiting.count)
        index(waiting, of: key)
        findFirst()
    }

    /// Removes a key, and returns its records; nil if it is not here.
    mutating func remove(_ key: KeyHash) -> [ScheduledRecord]? {
        precondition(!isScanning, "a key leaves only with all its records")
        guard let waiting = records.removeValue(forKey: key) else { return nil }
        count -= Int64(waiting.count)
        for record in waiting { dueTimes.remove(record.due) }
        if max(byTime.count, byOffset.count) > records.count + records.count / 2 + 64 { rebuildHeaps() }
        findFirst()
        return waiting
    }

    /// A key that has to return now: the log has deleted one of its records, or its first is due and `isWanted`.
    func keyToReturn(wall: WallTime, logStartOffset: Int64, isWanted: (_ offset: Int64) -> Bool) -> KeyHash? {
        guard !isScanning, let start = byOffset.minKey, let due = byTime.minKey else { return nil }
        if start.offset < logStartOffset { return start.key }
        return due.record.due <= wall && isWanted(due.record.offset) ? due.key : nil
    }

    /// Forgets the records from `offset` on. A scan finds the others again.
    mutating func rewind(to offset: Int64) {
        watermarkStart = min(watermarkStart, offset)
        records = [:]
        rebuildHeaps()
        // With too high a count the scan would report the rest as deleted.
        count = 0
        if let start = first?.offset, start < offset {
            unscanned = start..<offset
        } else {
            first = nil
            unscanned = nil
        }
    }

    private mutating func index(_ waiting: [ScheduledRecord], of key: KeyHash) {
        guard let earliest = waiting.min(), let latest = waiting.max() else { return }
        byTime.insert((), key: Due(record: earliest, key: key))
        byOffset.insert((), key: Start(offset: waiting[0].offset, key: key))
        lastDueTime = max(lastDueTime, latest.due)
        for record in waiting { dueTimes.add(record.due) }
    }

    private mutating func rebuildHeaps() {
        byTime = Heap()
        byOffset = Heap()
        dueTimes = DueTimeHistogram()
        if records.isEmpty { records = [:] }
        for (key, waiting) in records { index(waiting, of: key) }
    }

    /// Drops outdated entries from the tops of the heaps, and derives `first`.
    private mutating func findFirst() {
        while let due = byTime.minKey, records[due.key]?.contains(due.record) != true { _ = byTime.popMin() }
        while let start = byOffset.minKey, records[start.key]?.first?.offset != start.offset { _ = byOffset.popMin() }
        guard let due = byTime.minKey, let start = byOffset.minKey else {
            first = nil
            return
        }
        first = (due.record, start.offset)
    }

    // MARK: Scanning

    /// Takes a record that the scan has found, and that it `contains`.
    mutating func restore(_ record: ScheduledRecord, of key: KeyHash) { records[key, default: []].append(record) }

    /// Notes that the scan has passed the offsets below `end`.
    ///
    /// - Returns: how many records have turned out to be missing from the log.
    mutating func finishScan(below end: Int64) -> Int64 {
        guard let offsets = unscanned.take() else { return 0 }
        guard end >= offsets.upperBound else {
            unscanned = end..<offsets.upperBound
            return 0
        }
        let storedCount = count
        count = records.values.reduce(0) { $0 + Int64($1.count) }
        rebuildHeaps()
        findFirst()
        return max(storedCount - count, 0)
    }

    // MARK: Storing

    init(from cursor: inout ByteCursor, below nextOffset: Int64) throws(DecodeError) {
        watermark = try ScheduledRecord(from: &cursor)
        watermarkStart = try cursor.varlong(atLeast: 0, atMost: nextOffset)
        guard try cursor.bool() else { return }
        let record = try ScheduledRecord(from: &cursor)
        let offset = try cursor.varlong(atLeast: watermarkStart, atMost: nextOffset - 1)
        first = (record, offset)
        unscanned = offset..<nextOffset
        count = try cursor.varlong(atLeast: 0, atMost: nextOffset)
        lastDueTime = WallTime(timestamp: try cursor.varlong())
    }

    func write(to writer: inout ByteWriter) {
        watermark.write(to: &writer)
        writer.writeVarlong(watermarkStart)
        writer.write(first != nil)
        guard let first else { return }
        first.record.write(to: &writer)
        writer.writeVarlong(first.offset)
        writer.writeVarlong(count)
        writer.writeVarlong(lastDueTime.timestamp)
    }
}
