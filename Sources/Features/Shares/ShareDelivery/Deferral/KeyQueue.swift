import MartletBugInjection
import MartletBytes
import MartletClocks

/// The unfinished records of one key in an ordered group.
///
/// Its size does not depend on how many records wait. Memory has the first ones. For the others it has only a range of
/// offsets, in which every record with this key waits.
struct KeyQueue: Equatable, Sendable {
    struct Entry: Equatable, Sendable {
        let offset: Int64
        let time: DeliveryTime

        /// nil unless the record has a time of its own.
        var scheduled: ScheduledRecord? {
            guard case .at(let due) = time else { return nil }
            return ScheduledRecord(due: WallTime(timestamp: due), offset: offset)
        }
    }

    /// How far the waiting records have been counted again.
    struct Recount: Equatable, Sendable {
        var nextOffset: Int64
        /// How many wait below `nextOffset`.
        var count: Int64 = 0
    }

    /// The offset of the record whose turn it is. `InFlightRecords.ranges` has its state.
    var current: Int64?
    /// The time of the first waiting record, while nothing else keeps that from its turn.
    var dueTime: WallTime?
    /// How many records wait. It serves only reports, and may be wrong while there is a `recount`.
    private(set) var waitingCount: Int64 = 0
    private(set) var recount: Recount?
    /// The first waiting records.
    private(set) var cached: ArraySlice<Entry> = []
    /// The offsets among which the other waiting records are; nil if there are no others.
    private(set) var uncached: Range<Int64>?

    /// The offsets of finished records that an operator wants to be delivered again, in ascending order. They go before the waiting ones.
    var redeliveries: [Int64] = []

    /// Makes the queue of a key whose only record has its turn.
    init(current offset: Int64) { current = offset }

    /// Makes the queue of a key that returns from the `ScheduledKeys`.
    init(_ scheduled: [ScheduledRecord]) {
        cached = ArraySlice(scheduled.map { Entry(offset: $0.offset, time: .at($0.due.timestamp)) })
        waitingCount = Int64(scheduled.count)
    }

    var isEmpty: Bool { current == nil && !hasWaitingRecords && redeliveries.isEmpty }
    var hasWaitingRecords: Bool { !cached.isEmpty || uncached != nil }
    /// Whether records wait, and the first of them has to be found in the log.
    var needsScan: Bool { cached.isEmpty && uncached != nil }

    /// A range that has all waiting records.
    var waitingOffsets: Range<Int64>? {
        guard let first = cached.first, let last = cached.last else { return uncached }
        return first.offset..<(uncached?.upperBound ?? last.offset + 1)
    }

    /// The waiting records, if all are in memory and have times.
    var scheduledRecords: [ScheduledRecord]? {
        let scheduled = cached.compactMap(\.scheduled)
        return uncached == nil && scheduled.count == cached.count ? scheduled : nil
    }

    /// Adds a record that the group has just reached.
    mutating func append(_ entry: Entry, cacheLimit: Int) {
        waitingCount += 1
        if uncached == nil, cached.count < cacheLimit {
            cached.append(entry)
        } else {
            uncached = (uncached?.lowerBound ?? entry.offset)..<entry.offset + 1
        }
    }

    /// Removes the first waiting record, which has to be in memory.
    mutating func removeFirst() {
        let removed = cached.removeFirst()
        if let countedEnd = recount?.nextOffset, removed.offset < countedEnd { recount?.count -= 1 }
        if cached.isEmpty { cached = [] }
        waitingCount = max(waitingCount - 1, 0)
        dueTime = nil
    }

    /// Forgets the records in memory, so that a scan finds them again.
    mutating func dropCache() {
        uncached = waitingOffsets
        cached = []
    }

    /// Forgets the records from `end` on.
    mutating func truncate(to end: Int64) {
        if let offset = current, offset >= end { current = nil }
        redeliveries.removeAll { $0 >= end }
        guard let offsets = waitingOffsets, offsets.upperBound > end else { return }
        dropCache()
        uncached = offsets.lowerBound < end ? offsets.lowerBound..<end : nil
        // How many are left is not known. With too high a count a scan would report the rest as deleted.
        waitingCount = uncached == nil ? 0 : 1
        dueTime = nil
        beginRecount()
    }

    // MARK: Scanning

    /// Takes a record of this key from a scan that begins at `scanStart`, if it is the next that is not in memory.
    mutating func refill(with entry: Entry, scanStart: Int64, cacheLimit: Int) {
        guard let offsets = uncached, scanStart <= offsets.lowerBound, offsets.contains(entry.offset) else { return }
        if cached.count < cacheLimit {
            cached.append(entry)
            uncached = entry.offset + 1..<offsets.upperBound
        }
    }

    /// Passes over the rest of a scan, after `refill` has seen all its records of this key.
    ///
    /// - Returns: how many records have turned out to be missing from the log.
    mutating func finishRefill(from scanned: Range<Int64>, cacheLimit: Int) -> Int64 {
        guard var offsets = uncached else { return 0 }
        // A full cache may have refused records of the scan.
        let hasTakenAll = cached.count < cacheLimit || PlantedBug.fullKeyCacheSkipsRecords.isOn
        if hasTakenAll, scanned.contains(offsets.lowerBound) {
            offsets = min(scanned.upperBound, offsets.upperBound)..<offsets.upperBound
        }
        guard offsets.isEmpty else {
            uncached = offsets
            return 0
        }
        uncached = nil
        return correctCount(to: Int64(cached.count))
    }

    // MARK: Counting

    /// Has the waiting records found and counted again, because the log may have lost some.
    mutating func beginRecount() {
        dropCache()
        recount = uncached.map { Recount(nextOffset: $0.lowerBound) }
    }

    /// Counts a record of this key from a scan, if it waits and the scan continues the `recount`.
    mutating func count(_ offset: Int64, from scanned: Range<Int64>) {
        guard let next = recount?.nextOffset, scanned.contains(next), offset >= next else { return }
        if waitingOffsets?.contains(offset) == true { recount?.count += 1 }
    }

    /// Passes over a scan, after `count` has seen all its records of this key.
    ///
    /// - Returns: how many records have turned out to be missing from the log.
    mutating func advanceRecount(over scanned: Range<Int64>) -> Int64 {
        guard let progress = recount, scanned.contains(progress.nextOffset) else { return 0 }
        guard let end = waitingOffsets?.upperBound, scanned.upperBound < end else {
            return correctCount(to: progress.count)
        }
        recount?.nextOffset = scanned.upperBound
        return 0
    }

    /// Takes the true number of waiting records, and returns how many are missing.
    private mutating func correctCount(to count: Int64) -> Int64 {
        let missing = max(waitingCount - count, 0)
        waitingCount = max(count, 0)
        recount = nil
        return missing
    }

    // MARK: Storing

    /// Reads the stored form, whose offsets are distances below `nextOffset`, since those are short.
    init(from cursor: inout ByteCursor, below nextOffset: Int64) throws(DecodeError) {
        let currentDistance = try cursor.varlong(atLeast: 0, atMost: nextOffset)
        if currentDistance > 0 { current = nextOffset - currentDistance }
        let waitingDistance = try cursor.varlong(atLeast: 0, atMost: nextOffset)
        guard waitingDistance > 0 else { return }
        let length = try cursor.varlong(atLeast: 1, atMost: waitingDistance)
        let first = nextOffset - waitingDistance
        uncached = first..<first + length
        waitingCount = try cursor.varlong(atLeast: 0, atMost: nextOffset)
        let time = try cursor.varlong(atLeast: 0, atMost: .max)
        if time > 0 { dueTime = WallTime(timestamp: time) }
    }

    func write(to writer: inout ByteWriter, below nextOffset: Int64) {
        let storedCurrent = PlantedBug.currentRecordOfKeyNotStored.isOn ? nil : current
        writer.writeVarlong(nextOffset - (storedCurrent ?? nextOffset))
        guard let offsets = waitingOffsets else {
            writer.writeVarlong(0)
            return
        }
        writer.writeVarlong(nextOffset - offsets.lowerBound)
        writer.writeVarlong(offsets.length)
        // It can exceed the offsets, since deleted records leave the count only when they are reported.
        writer.writeVarlong(min(waitingCount, nextOffset))
        writer.writeVarlong(dueTime?.timestamp ?? 0)
    }
}
