import MartletBugInjection
import MartletBytes
import MartletClocks
import MartletCollections

/// The keys that have unfinished records in an ordered group. It decides which record of a key is delivered next.
///
/// `wall` is in milliseconds since 1970.
struct KeyQueues: Equatable, Sendable {
    /// Says when to look at a key again, whose first record is not due.
    private struct Timer: Equatable, Sendable {
        let due: WallTime
        let key: KeyHash
    }

    /// With so many keys the group reaches no record of another key. Each write of the state has them all.
    static var maximumCount: Int { Threshold.shareDeferral.isSmall ? 6 : 10_000 }
    /// The keys divide about so many places in memory between them, for their first waiting records.
    private static let cacheBudget = 128 << 10

    private(set) var queues: [KeyHash: KeyQueue] = [:]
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
    /// The keys for which `KeyQueue.needsScan` holds.
    private var keysToScan: Set<KeyHash> = []

    init() {}

    var isEmpty: Bool { queues.isEmpty }
    /// When the first record falls due that waits only for its time.
    var nextDueTime: WallTime? { timers.last?.due }

    /// Whether it is the turn of the record at this offset in a key.
    func isCurrent(_ offset: Int64) -> Bool { keysByOffset[offset] != nil }

    /// Whether the record waits in its key.
    func contains(_ record: ScannedRecord) -> Bool {
        guard let key = record.key, !wasUnordered(record.offset) else { return false }
        return queues[key]?.waitingOffsets?.contains(record.offset) == true
    }

    private func wasUnordered(_ offset: Int64) -> Bool { unorderedOffsets.contains { $0.contains(offset) } }

    private var isOrdered: Bool { unorderedOffsets.last?.upperBound != .max }

    private var cacheLimit: Int {
        guard !Threshold.shareDeferral.isSmall else { return 2 }
        return min(Self.cacheBudget / max(queues.count, 1), 1_024)
    }

    /// Takes changed settings. The waiting records are scanned again, and get their times by the new settings. Without
    /// an order they no longer wait for the current records of their keys.
    mutating func adopt(isOrdered becomesOrdered: Bool, at nextOffset: Int64) {
        let firstWaiting = queues.values.lazy.compactMap(\.waitingOffsets?.lowerBound).min() ?? nextOffset
        if isOrdered, !becomesOrdered {
            unorderedOffsets.append(nextOffset..<Int64.max)
        } else if !isOrdered, becomesOrdered {
            let start = unorderedOffsets.removeLast().lowerBound
            unorderedOffsets.append(min(start, nextOffset)..<nextOffset)
        }
        unorderedOffsets.removeAll { $0.isEmpty || $0.upperBound <= firstWaiting }
        dropCaches(below: .max)
    }

    // MARK: Adding and removing

    /// Adds a record that the group has just reached. Returns false if its key is one too many.
    mutating func append(_ entry: KeyQueue.Entry, to key: KeyHash) -> Bool {
        guard queues.count < Self.maximumCount || queues[key] != nil else { return false }
        let limit = cacheLimit
        queues[key, default: KeyQueue()].append(entry, cacheLimit: limit)
        if queues[key]?.cached.first == entry { candidates.append(key) }
        return true
    }

    /// Removes a waiting record whose turn and time have come, and makes it the current record of its key.
    mutating func popNext(wall: WallTime) -> KeyQueue.Entry? {
        while let timer = timers.last, timer.due <= wall {
            timers.removeLast()
            candidates.append(timer.key)
        }
        while let key = candidates.popFirst() {
            if let entry = popFirst(of: key, wall: wall) { return entry }
        }
        return nil
    }

    private mutating func popFirst(of key: KeyHash, wall: WallTime) -> KeyQueue.Entry? {
        guard let index = queues.index(forKey: key) else { return nil }
        if isOrdered, queues.values[index].current != nil { return nil }
        guard let entry = queues.values[index].cached.first else {
            if queues.values[index].isEmpty { queues.remove(at: index) }
            return nil
        }
        if case .at(let timestamp) = entry.time, timestamp > wall.timestamp,
            !PlantedBug.nextRecordOfKeyIgnoresItsTime.isOn
        {
            let due = WallTime(timestamp: timestamp)
            queues.values[index].dueTime = due
            let position = timers.partitionPoint { $0.due <= due }
            timers.insert(Timer(due: due, key: key), at: position)
            return nil
        }
        queues.values[index].removeFirst()
        if queues.values[index].needsScan { keysToScan.insert(key) }
        if isOrdered {
            queues.values[index].current = entry.offset
            keysByOffset[entry.offset] = key
        } else {
            candidates.append(key)
        }
        return entry
    }

    /// Ends the turns of the records at these offsets.
    mutating func finish(_ offsets: Range<Int64>) {
        guard !keysByOffset.isEmpty else { return }
        for offset in offsets {
            guard let key = keysByOffset.removeValue(forKey: offset) else { continue }
            queues[key]?.current = nil
            candidates.append(key)
        }
    }

    /// Forgets the records from `offset` on.
    mutating func rewind(to offset: Int64) {
        for index in queues.values.indices { queues.values[index].truncate(to: offset) }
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
    mutating func apply(_ scan: LogScan, delays: DelayRules) -> Int64 {
        let limit = cacheLimit
        for record in scan.records {
            guard let key = record.key, let index = queues.index(forKey: key) else { continue }
            guard !wasUnordered(record.offset) else { continue }
            let entry = KeyQueue.Entry(offset: record.offset, time: delays.deliveryTime(of: record))
            queues.values[index].refill(with: entry, scanStart: scan.offsets.lowerBound, cacheLimit: limit)
        }
        var missing: Int64 = 0
        for index in queues.values.indices {
            missing += queues.values[index].finishRefill(from: scan.offsets, cacheLimit: limit)
        }
        let refilled = keysToScan.filter { queues[$0]?.needsScan != true }
        keysToScan.subtract(refilled)
        candidates.append(contentsOf: refilled)
        return missing
    }

    /// Has the keys look for their records again, if the first that waits is below `offset`.
    mutating func dropCaches(below offset: Int64) {
        for index in queues.values.indices {
            guard let first = queues.values[index].cached.first, first.offset < offset else { continue }
            queues.values[index].dropCache()
        }
        rebuildIndexes()
    }

    /// Derives all that is not stored from `queues`.
    private mutating func rebuildIndexes() {
        keysByOffset = [:]
        keysToScan = []
        timers = []
        candidates = ArraySlice(queues.keys)
        for (key, queue) in queues {
            if let offset = queue.current { keysByOffset[offset] = key }
            if queue.needsScan { keysToScan.insert(key) }
        }
    }

    // MARK: Storing

    init(from cursor: inout ByteCursor, below nextOffset: Int64) throws(DecodeError) {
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
}
