import MartletBugInjection
import MartletBytes
import MartletClocks
import MartletCollections

/// The keys that have unfinished records in an ordered group. It decides which record of a key is delivered next.
///
/// A key has either a `KeyQueue`, which is stored with each write, or a place among the `ScheduledKeys`.
struct KeyQueues {
    /// Says when to look at a key again, whose first record is not due.
    private struct Timer {
        let record: ScheduledRecord
        let key: KeyHash
    }

    /// With so many queues the group reaches no further record with a key. Each write of the state has them all.
    static var maximumCount: Int { Threshold.shareDeferral.isSmall ? 6 : 10_000 }
    /// So many more queues are allowed for keys that return from the `ScheduledKeys`. Otherwise all queues could wait for the
    /// watermark, while the key that would raise it has no room.
    private static var reservedCount: Int { Threshold.shareDeferral.isSmall ? 3 : 2_000 }
    /// So many keys keep their queues while they wait for their time. A new leader then knows them without a scan.
    private static var maximumTimers: Int { Threshold.shareDeferral.isSmall ? 1 : 500 }
    /// The keys divide about so many places in memory between them, for their first waiting records.
    private static let cacheBudget = 128 << 10

    var cacheSize = CacheSize.full
    private(set) var queues: [KeyHash: KeyQueue] = [:]
    private(set) var scheduled: ScheduledKeys
    private(set) var delayHistory = DelayHistory()
    /// See `DeferralRules.storesKeyDetails`.
    private var storesDetails = false
    /// The log has deleted the records below this offset.
    private(set) var logStartOffset: Int64 = 0
    /// Compaction may have removed any record below this offset.
    private(set) var cleanedOffset: Int64 = 0
    /// The offsets that the group has reached while its order was off. The last range is endless while it is off.
    ///
    /// Without them a record would be delivered twice:
    ///
    /// 1. Offset 10 waits in a key. The order is turned off, and offset 20 with that key is delivered.
    /// 2. The order is turned on, and offset 30 joins the key. Its waiting records are now those from 10 to 30.
    /// 3. A scan for the key's next record finds offset 20.
    private var unorderedOffsets: [Range<Int64>] = []
    /// The keys by the offsets of their current records.
    private var keysByOffset: [Int64: KeyHash] = [:]
    /// The keys whose next record may have its turn now.
    private var candidates: ArraySlice<KeyHash> = []
    /// The latest first.
    private var timers: [Timer] = []
    /// The keys that wait for a scan: for their next record, or to learn whether all their records are scheduled.
    private var keysToScan: Set<KeyHash> = []
    /// The keys whose queues have a `recount`.
    private var keysToRecount: Set<KeyHash> = []

    /// - Parameter offset: the first that the group has not reached.
    init(startingAt offset: Int64) { scheduled = ScheduledKeys(startingAt: offset) }

    var isEmpty: Bool { queues.isEmpty && scheduled.isEmpty }

    /// When the first record falls due that waits only for its time.
    var nextDueTime: WallTime? { [timers.last?.record, scheduled.first?.record].compactMap(\.self).min()?.due }

    /// Brings the count of the `ScheduledKeys` that are not due up to date.
    mutating func refreshCount(wall: WallTime) { scheduled.refreshCount(wall: wall) }

    var hasCurrentRecords: Bool { !keysByOffset.isEmpty }

    /// Whether it is the turn of the record at this offset in a key.
    func isCurrent(_ offset: Int64) -> Bool { keysByOffset[offset] != nil }

    /// Whether the record waits in its key.
    func contains(_ record: ScannedRecord) -> Bool {
        guard let key = record.key else { return false }
        guard let queue = queues[key] else { return scheduledRecord(for: record) != nil }
        if queue.redeliveries.contains(record.offset) { return true }
        return !wasUnordered(record.offset) && queue.waitingOffsets?.contains(record.offset) == true
    }

    /// Returns nil unless this record, whose key has no queue, is among the `ScheduledKeys`.
    private func scheduledRecord(for scanned: ScannedRecord) -> ScheduledRecord? {
        guard !wasUnordered(scanned.offset), let record = entry(for: scanned).scheduled else { return nil }
        return scheduled.contains(record) ? record : nil
    }

    private func entry(for record: ScannedRecord) -> KeyQueue.Entry {
        let delays = delayHistory.delays(at: record.offset)
        return KeyQueue.Entry(offset: record.offset, time: delays.deliveryTime(of: record))
    }

    private func wasUnordered(_ offset: Int64) -> Bool { unorderedOffsets.contains { $0.contains(offset) } }

    private var isOrdered: Bool { unorderedOffsets.last?.upperBound != .max }

    /// How many waiting records the queues have in memory.
    var cachedCount: Int { queues.values.reduce(0) { $0 + $1.cached.count } }

    private var cacheLimit: Int {
        guard !Threshold.shareDeferral.isSmall else { return 2 }
        return min(Self.cacheBudget / max(queues.count, 1), cacheSize.recordsOfKey)
    }

    /// Takes changed settings. The waiting records keep their times. Without an order they no longer wait for the current records of
    /// their keys.
    mutating func adopt(_ rules: DeferralRules, at nextOffset: Int64) {
        let firstQueued = queues.values.lazy.compactMap(\.waitingOffsets?.lowerBound).min() ?? nextOffset
        let firstWaiting = min(firstQueued, scheduled.first?.offset ?? nextOffset)
        storesDetails = rules.storesKeyDetails
        delayHistory.adopt(rules.delays, at: nextOffset, firstWaitingOffset: firstWaiting)
        let becomesOrdered = rules.isOrdered
        if isOrdered, !becomesOrdered {
            unorderedOffsets.append(nextOffset..<Int64.max)
        } else if !isOrdered, becomesOrdered {
            let start = unorderedOffsets.removeLast().lowerBound
            unorderedOffsets.append(min(start, nextOffset)..<nextOffset)
        }
        unorderedOffsets.removeAll { $0.isEmpty || $0.upperBound <= firstWaiting }
        for index in queues.values.indices { queues.values[index].dropCache() }
        rebuildIndexes()
    }

    // MARK: Adding and removing

    /// Whether a record can join this key now.
    func hasRoom(for key: KeyHash) -> Bool {
        guard queues.count < Self.maximumCount, !scheduled.isFull else { return false }
        return !scheduled.isScanning || queues[key] != nil
    }

    /// Whether a record may join its key although the budget is full: it is due, and few keys have a current record.
    func isExemptFromBudget(_ entry: KeyQueue.Entry, wall: WallTime) -> Bool {
        let guaranteedKeysInFlight = 16
        if let record = entry.scheduled, !isDue(record, wall: wall) { return false }
        return keysByOffset.count < guaranteedKeysInFlight
    }

    /// Gives a record that the group has just reached the turn in a key that `hasRoom`, unless it may have to wait.
    ///
    /// Most records of a busy queue find their key free. `append` and `popNext` would have the same result at several times the cost.
    ///
    /// - Returns: whether the record is now the current one of its key.
    mutating func beginTurnIfFree(of entry: KeyQueue.Entry, in key: KeyHash) -> Bool {
        guard entry.scheduled == nil, !queues.keys.contains(key), !scheduled.hasRecords(of: key) else { return false }
        queues[key] = KeyQueue(current: entry.offset)
        keysByOffset[entry.offset] = key
        return true
    }

    /// Adds a record that the group has just reached to a key that `hasRoom`.
    mutating func append(_ entry: KeyQueue.Entry, to key: KeyHash) {
        openQueue(of: key)
        let limit = cacheLimit
        queues[key]?.append(entry, cacheLimit: limit)
    }

    /// Whether redeliveries wait for their turn in their keys.
    var ordersRedeliveries: Bool { isOrdered && storesDetails }

    var redeliveryCount: Int { queues.values.reduce(0) { $0 + $1.redeliveries.count } }

    /// Gives a finished record the next turn in a key that `hasRoom`.
    mutating func redeliver(_ offset: Int64, in key: KeyHash) {
        openQueue(of: key)
        guard var offsets = queues[key]?.redeliveries, !offsets.contains(offset) else { return }
        offsets.insert(offset, at: offsets.partitionPoint { $0 > offset })
        queues[key]?.redeliveries = offsets
        candidates.append(key)
    }

    /// Gives a key a queue, unless it has one. It gets the key's scheduled records, if there are any.
    private mutating func openQueue(of key: KeyHash) {
        if let queue = queues[key] {
            if !queue.hasWaitingRecords { candidates.append(key) }
            return
        }
        var queue = KeyQueue(scheduled.remove(key) ?? [])
        if let first = queue.cached.first, first.offset < max(logStartOffset, cleanedOffset) {
            queue.beginRecount()
            keysToScan.insert(key)
            keysToRecount.insert(key)
        }
        queues[key] = queue
        candidates.append(key)
    }

    /// Removes a waiting record whose turn and time have come, and makes it the current record of its key.
    ///
    /// - Parameter isWanted: whether there is room for a record of the `ScheduledKeys`, of which any number may be due.
    mutating func popNext(wall: WallTime, isWanted: (_ offset: Int64) -> Bool) -> KeyQueue.Entry? {
        while true {
            while let timer = timers.last, isDue(timer.record, wall: wall) {
                timers.removeLast()
                candidates.append(timer.key)
            }
            while let key = candidates.popFirst() {
                if let entry = popFirst(of: key, wall: wall) { return entry }
            }
            guard queues.count < Self.maximumCount + Self.reservedCount,
                let key = scheduled.keyToReturn(wall: wall, logStartOffset: logStartOffset, isWanted: isWanted)
            else { return nil }
            openQueue(of: key)
        }
    }

    private func isDue(_ record: ScheduledRecord, wall: WallTime) -> Bool {
        record.due <= wall && scheduled.allowsDelivery(of: record)
    }

    private mutating func popFirst(of key: KeyHash, wall: WallTime) -> KeyQueue.Entry? {
        guard let index = queues.index(forKey: key) else { return nil }
        if isOrdered, queues.values[index].current != nil { return nil }
        if !queues.values[index].redeliveries.isEmpty {
            let offset = queues.values[index].redeliveries.removeFirst()
            beginTurn(of: offset, at: index)
            return KeyQueue.Entry(offset: offset, time: .immediately)
        }
        guard let entry = queues.values[index].cached.first else {
            if queues.values[index].isEmpty { queues.remove(at: index) }
            return nil
        }
        if let record = entry.scheduled {
            guard isDue(record, wall: wall) || PlantedBug.nextRecordOfKeyIgnoresItsTime.isOn else {
                wait(for: record, at: index)
                return nil
            }
            scheduled.noteDelivery(of: record)
        }
        queues.values[index].removeFirst()
        if queues.values[index].needsScan { keysToScan.insert(key) }
        beginTurn(of: entry.offset, at: index)
        return entry
    }

    private mutating func beginTurn(of offset: Int64, at index: [KeyHash: KeyQueue].Index) {
        let key = queues.keys[index]
        if isOrdered {
            queues.values[index].current = offset
            keysByOffset[offset] = key
        } else {
            candidates.append(key)
        }
    }

    /// Lets a key wait for the time of its first record: among the `ScheduledKeys` if many do, and otherwise with a timer.
    private mutating func wait(for record: ScheduledRecord, at index: [KeyHash: KeyQueue].Index) {
        let (key, queue) = queues[index]
        let mayLeave = storesDetails && timers.count >= Self.maximumTimers && queue.current == nil
        if mayLeave, queue.uncached != nil, queue.cached.count < ScheduledKeys.maximumRecordsOfKey {
            keysToScan.insert(key)
        } else if mayLeave, let waiting = queue.scheduledRecords, scheduled.accepts(waiting) {
            queues.remove(at: index)
            scheduled.add(waiting, of: key)
        } else {
            queues.values[index].dueTime = record.due
            let position = timers.partitionPoint { $0.record <= record }
            let isSet = position < timers.count && timers[position].record == record
            if !isSet { timers.insert(Timer(record: record, key: key), at: position) }
        }
    }

    /// Ends the turns of the records at these offsets.
    mutating func finish(_ offsets: Range<Int64>) {
        guard !keysByOffset.isEmpty else { return }
        for offset in offsets {
            guard let key = keysByOffset.removeValue(forKey: offset) else { continue }
            guard var queue = queues.removeValue(forKey: key) else { continue }
            queue.current = nil
            if queue.isEmpty { continue }
            queues[key] = queue
            candidates.append(key)
        }
    }

    /// Forgets the records from `offset` on.
    mutating func rewind(to offset: Int64) {
        for index in queues.values.indices { queues.values[index].truncate(to: offset) }
        scheduled.rewind(to: offset)
        delayHistory.rewind(to: offset)
        let wasOrdered = isOrdered
        unorderedOffsets = unorderedOffsets.map { $0.clamped(to: 0..<offset) }.filter { !$0.isEmpty }
        if !wasOrdered { unorderedOffsets.append(offset..<Int64.max) }
        rebuildIndexes()
    }

    // MARK: Scanning

    /// The lowest offset in `readable` from which on a key's next record has to be looked for.
    func nextScanOffset(in readable: Range<Int64>) -> Int64? {
        keysToScan.lazy.compactMap { queues[$0]?.uncached?.lowerBound }.filter(readable.contains).min()
    }

    /// Lets all keys take their next records from a scan, also those that have not asked for it.
    ///
    /// - Returns: how many waiting records have turned out to be missing from the log.
    mutating func apply(_ scan: LogScan) -> Int64 {
        let limit = cacheLimit
        for record in scan.records {
            guard let key = record.key, let index = queues.index(forKey: key) else { continue }
            guard !wasUnordered(record.offset) else { continue }
            let entry = entry(for: record)
            queues.values[index].refill(with: entry, scanStart: scan.offsets.lowerBound, cacheLimit: limit)
        }
        var missing: Int64 = 0
        for index in queues.values.indices {
            missing += queues.values[index].finishRefill(from: scan.offsets, cacheLimit: limit)
        }
        let refilled = keysToScan.filter { queues[$0]?.needsScan != true }
        keysToScan.subtract(refilled)
        candidates.append(contentsOf: refilled)
        removeRecountedKeys()
        return missing
    }

    var isRecounting: Bool { !keysToRecount.isEmpty }

    /// The lowest offset in `readable` from which on a key's waiting records have to be counted.
    func nextRecountOffset(in readable: Range<Int64>) -> Int64? {
        keysToRecount.lazy.compactMap { queues[$0]?.recount?.nextOffset }.filter(readable.contains).min()
    }

    /// Counts the waiting records in a scan.
    ///
    /// - Returns: how many have turned out to be missing from the log.
    mutating func recount(by scan: LogScan) -> Int64 {
        for record in scan.records where !wasUnordered(record.offset) {
            if let key = record.key { queues[key]?.count(record.offset, from: scan.offsets) }
        }
        var missing: Int64 = 0
        for key in keysToRecount { missing += queues[key]?.advanceRecount(over: scan.offsets) ?? 0 }
        removeRecountedKeys()
        return missing
    }

    private mutating func removeRecountedKeys() {
        keysToRecount = keysToRecount.filter { queues[$0]?.recount != nil }
    }

    /// Takes a scan for the `ScheduledKeys`.
    ///
    /// - Returns: how many of their records have turned out to be missing from the log.
    mutating func restoreScheduledKeys(from scan: LogScan) -> Int64 {
        guard let offsets = scheduled.unscanned, scan.offsets.contains(offsets.lowerBound) else { return 0 }
        for scanned in scan.records where offsets.contains(scanned.offset) {
            guard let key = scanned.key, queues[key] == nil, let record = scheduledRecord(for: scanned) else {
                continue
            }
            scheduled.restore(record, of: key)
        }
        let missing = scheduled.finishScan(below: scan.offsets.upperBound)
        // Keys that had to keep their queues during the scan may leave now.
        if !scheduled.isScanning { rebuildIndexes() }
        return missing
    }

    /// Has the keys look for their records again, now that the log begins at this offset.
    ///
    /// - Returns: how many redeliveries the log has deleted.
    mutating func logStartMoved(to offset: Int64) -> Int64 {
        logStartOffset = offset
        let earlierCount = redeliveryCount
        for index in queues.values.indices { queues.values[index].redeliveries.removeAll { $0 < offset } }
        beginRecounts(below: offset)
        return Int64(earlierCount - redeliveryCount)
    }

    /// Has the keys look for their records again, now that the log is compacted below this offset.
    mutating func logCompacted(below offset: Int64) {
        cleanedOffset = offset
        beginRecounts(below: offset)
    }

    private mutating func beginRecounts(below offset: Int64) {
        for index in queues.values.indices {
            guard let waiting = queues.values[index].waitingOffsets, waiting.lowerBound < offset else { continue }
            queues.values[index].beginRecount()
        }
        rebuildIndexes()
    }

    /// Derives all that is not stored from `queues`.
    private mutating func rebuildIndexes() {
        keysByOffset = [:]
        keysToScan = []
        keysToRecount = []
        timers = []
        candidates = ArraySlice(queues.keys)
        for (key, queue) in queues {
            if let offset = queue.current { keysByOffset[offset] = key }
            if queue.needsScan { keysToScan.insert(key) }
            if queue.recount != nil { keysToRecount.insert(key) }
        }
    }

    // MARK: Storing

    init(from cursor: inout ByteCursor, below nextOffset: Int64) throws(DecodeError) {
        self.init(startingAt: nextOffset)
        let keyCount = try cursor.varlong(atLeast: 0, atMost: Int64(cursor.remaining))
        for _ in 0..<keyCount {
            let key = try cursor.int64()
            queues[key] = try KeyQueue(from: &cursor, below: nextOffset)
        }
        let rangeCount = try cursor.varlong(atLeast: 0, atMost: Int64(cursor.remaining))
        for _ in 0..<rangeCount {
            let previousEnd = unorderedOffsets.last?.upperBound ?? 0
            unorderedOffsets.append(try cursor.offsets(within: previousEnd..<Int64.max))
        }
        rebuildIndexes()
    }

    func write(to writer: inout ByteWriter, below nextOffset: Int64) {
        writer.writeVarlong(Int64(queues.count))
        for (key, queue) in queues {
            writer.write(key)
            queue.write(to: &writer, below: nextOffset)
        }
        writer.writeVarlong(Int64(unorderedOffsets.count))
        var previousEnd: Int64 = 0
        for offsets in unorderedOffsets {
            writer.write(offsets, after: previousEnd)
            previousEnd = offsets.upperBound
        }
    }

    /// Reads what `writeDetails` has written.
    mutating func readDetails(from cursor: inout ByteCursor, below nextOffset: Int64) throws(DecodeError) {
        delayHistory = try DelayHistory(from: &cursor, below: nextOffset)
        scheduled = try ScheduledKeys(from: &cursor, below: nextOffset)
        let count = try cursor.varlong(atLeast: 0, atMost: Int64(cursor.remaining))
        for _ in 0..<count {
            let key = try cursor.int64()
            let offset = try cursor.varlong(atLeast: 0, atMost: nextOffset - 1)
            queues[key]?.redeliveries.append(offset)
        }
        let wasRecounting = try cursor.varlong(atLeast: 0, atMost: 1) == 1
        if wasRecounting { beginRecounts(below: .max) }
    }

    /// Writes the earlier delays, the scheduled keys, the redeliveries and `isRecounting`, which format level 4 has added.
    func writeDetails(to writer: inout ByteWriter) {
        delayHistory.write(to: &writer)
        scheduled.write(to: &writer)
        writer.writeVarlong(Int64(redeliveryCount))
        for (key, queue) in queues {
            for offset in queue.redeliveries {
                writer.write(key)
                writer.writeVarlong(offset)
            }
        }
        writer.writeVarlong(isRecounting ? 1 : 0)
    }
}
