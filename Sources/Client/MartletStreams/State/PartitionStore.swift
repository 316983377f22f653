import MartletClient
import MartletClocks

/// One partition of a store: a cache in memory over the worker's database.
///
/// | a change is | where                                  | who sees it   | after a crash                |
/// |-------------|----------------------------------------|---------------|------------------------------|
/// | uncommitted | `Slot.current`                         | the operators | it is computed again         |
/// | committed   | `Slot.committed`, and in the changelog | queries too   | it is read from the changelog |
/// | saved       | also in the database                   | queries too   | it is there, once synced     |
///
/// A key that changes often is therefore written to the changelog once for each commit, and to the database once for each save.
final class PartitionStore {
    /// The cached state of a key. It is valid until the next `save`.
    final class Slot {
        let key: [UInt8]
        /// Nil if the key has no entry.
        fileprivate(set) var current: Entry?
        fileprivate var committed: Entry?
        fileprivate var isUncommitted = false
        fileprivate var isUnsaved = false
        /// False only if the database is known to have no row for the key.
        fileprivate var mayBeInDatabase: Bool

        fileprivate init(key: [UInt8], saved: Entry?, mayBeInDatabase: Bool) {
            self.key = key
            current = saved
            committed = saved
            self.mayBeInDatabase = mayBeInDatabase
        }

        /// With the overhead of its allocations, roughly.
        fileprivate var size: Int { 200 + key.count + (committed?.value.count ?? 0) }
    }

    /// With its hash at hand, a lookup reads the bytes of no other key. Those are rarely in the processor's cache.
    private struct CacheKey: Hashable {
        private let hash: Int
        private let bytes: [UInt8]

        init(bytes: [UInt8]) {
            var hasher = Hasher()
            bytes.withUnsafeBytes { hasher.combine(bytes: $0) }
            hash = hasher.finalize()
            self.bytes = bytes
        }

        static func == (left: Self, right: Self) -> Bool { left.hash == right.hash && left.bytes == right.bytes }

        func hash(into hasher: inout Hasher) { hasher.combine(hash) }
    }

    private static let dueKeysInPage = 1_000
    private static let beforeAllDueKeys = DueQueue.Item(time: .min, key: [])

    let changelog: Changelog
    let partition: TopicPartition
    let id: Int64
    /// The earliest of the operator's last records, while all of those are from the future. It is not stored.
    var firstFutureTime: Int64?
    /// For the store of a sender's time, which has no keys of its own: that of the last record that was sent.
    var sentKey: [UInt8]?
    private(set) var committedTimes = StoreTimes()
    /// What the committed entries reflect.
    private(set) var checkpoint: Checkpoint
    /// How much memory was taken since the last commit, in bytes and roughly.
    private(set) var uncommittedBytes = 0

    private let database: StateDatabase
    private var slots: [CacheKey: Slot] = [:]
    private var slotBytes = 0
    private var uncommitted: [Slot] = []
    /// What was replaced since the savepoint.
    private var undoLog: [(slot: Slot, entry: Entry?)] = []
    private var times = StoreTimes()
    private var timesAtSavepoint = StoreTimes()
    /// Has the due keys that were written since the cache was empty, and those of the database up to `lastLoadedDueKey`.
    /// An item is not removed when its entry changes, so each is checked when it comes first.
    private var dueQueue: DueQueue
    /// Nil when the database has no more.
    private var lastLoadedDueKey: DueQueue.Item? = beforeAllDueKeys

    /// Opens what the database has of the partition. That may be out of date, or even useless: see `reasonToReset`.
    ///
    /// - Parameter sortsDueKeys: as `DueQueue.sortsKeys`.
    init(changelog: Changelog, partition: Int, database: StateDatabase, sortsDueKeys: Bool = true) throws {
        dueQueue = DueQueue(sortsKeys: sortsDueKeys)
        self.changelog = changelog
        self.partition = TopicPartition(changelog.topic, partition)
        self.database = database
        (id, checkpoint) = try database.openStore(of: self.partition)
    }

    /// In bytes, roughly.
    var cacheSize: Int { slotBytes + 56 * dueQueue.count }
    var hasUncommittedChanges: Bool { !uncommitted.isEmpty || times != committedTimes }

    /// A key with an application's key in it, which was written since the last commit and has an entry.
    var recentKey: [UInt8]? {
        sentKey.map(StoreKey.plain) ?? uncommitted.last { $0.current != nil && StoreKey.hasApplicationKey($0.key) }?.key
    }

    // MARK: For operators

    func slot(for key: [UInt8]) throws -> Slot {
        if let cached = slots[CacheKey(bytes: key)] { return cached }
        let saved = try database.entry(for: key, in: id)
        let slot = add(Slot(key: key, saved: saved, mayBeInDatabase: saved != nil))
        uncommittedBytes += slot.size
        return slot
    }

    /// - Parameter entry: nil deletes the key.
    /// - Throws: if the entry does not fit into a record of the changelog.
    func write(_ entry: Entry?, to slot: Slot) throws {
        database.checkIsolation()
        let size = slot.key.count + (entry?.value.count ?? 0)
        guard size <= changelog.maximumRecordBytes else {
            throw KafkaError(.recordTooLarge, "an entry of \(size) bytes is too large for \(changelog.topic)")
        }
        undoLog.append((slot: slot, entry: slot.current))
        setCurrent(entry, of: slot)
        guard !slot.isUncommitted else { return }
        slot.isUncommitted = true
        uncommitted.append(slot)
        uncommittedBytes += size + 64
    }

    /// The highest event time that the store's operator has seen.
    var streamTime: Int64 { times.streamTime }
    /// The event time by which windows close and entries are due. It is never after the stream time.
    var watermark: Int64 { times.watermark }

    /// Advances the watermark too.
    func advanceStreamTime(to time: Int64) {
        raiseStreamTime(to: time)
        times.watermark = max(watermark, time)
    }

    /// Leaves the watermark as it is.
    func raiseStreamTime(to time: Int64) { times.streamTime = max(streamTime, time) }

    func advanceWatermark(to time: Int64) { times.watermark = max(watermark, min(time, streamTime)) }

    /// Returns the slot with the earliest due time, if that is not after `time`. The caller has to change that due time.
    func takeSlot(dueBy time: Int64) throws -> Slot? {
        while true {
            try loadDueKeys()
            guard let item = dueQueue.popFirst(dueBy: time) else { return nil }
            let slot = try slot(for: item.key)
            if slot.current?.dueTime == item.time { return slot }
        }
    }

    /// Only for a store that sorts its due keys.
    func earliestDueTime() throws -> Int64? {
        while true {
            try loadDueKeys()
            guard let item = dueQueue.first else { return nil }
            if try slot(for: item.key).current?.dueTime == item.time { return item.time }
            _ = dueQueue.popFirst(dueBy: item.time)
        }
    }

    private func loadDueKeys() throws {
        guard let last = lastLoadedDueKey, !dueQueue.hasItem(notAfter: last) else { return }
        let page = try database.dueKeys(in: id, after: last, limit: Self.dueKeysInPage)
        for item in page { dueQueue.insert(item) }
        lastLoadedDueKey = page.count == Self.dueKeysInPage ? page.last : nil
    }

    private func setCurrent(_ entry: Entry?, of slot: Slot) {
        if let time = entry?.dueTime, time != slot.current?.dueTime {
            dueQueue.insert(.init(time: time, key: slot.key))
        }
        slot.current = entry
    }

    private func add(_ slot: Slot) -> Slot {
        slots[CacheKey(bytes: slot.key)] = slot
        slotBytes += slot.size
        return slot
    }

    // MARK: Savepoints

    /// A task sets one before each record or due entry, so that an error can undo what only that one has changed.
    func setSavepoint() {
        undoLog.removeAll(keepingCapacity: true)
        timesAtSavepoint = times
    }

    func rollBackToSavepoint() {
        while let (slot, entry) = undoLog.popLast() { setCurrent(entry, of: slot) }
        times = timesAtSavepoint
    }

    // MARK: Transactions

    /// The records that put the uncommitted changes into the changelog.
    func changelogRecords() throws -> some Sequence<ProducerRecord> {
        if times != committedTimes {
            try write(times.entry, to: slot(for: StoreKey.streamTime))
        }
        let changed = uncommitted.lazy.filter { $0.current != nil || $0.committed != nil }
        return changed.map { [partition] slot in
            ProducerRecord(
                topic: partition.topic, key: slot.key, value: slot.current?.changelogValue,
                partition: partition.partition)
        }
    }

    /// - Parameters:
    ///   - lastRecord: the last of `changelogRecords`; nil if there were none.
    ///   - time: when the commit began. Its success proves that nobody else had written to the changelog by then.
    func didCommit(lastRecord: ChangelogPosition?, startedAt time: WallTime) {
        for slot in uncommitted { commit(slot) }
        clearUncommitted()
        committedTimes = times
        checkpoint.lastRecord = lastRecord ?? checkpoint.lastRecord
        checkpoint.currentAt = time.timestamp
        checkpoint.validityMs = changelog.validityMs
    }

    /// Forgets the uncommitted changes.
    func rollBack() {
        for slot in uncommitted {
            setCurrent(slot.committed, of: slot)
            slot.isUncommitted = false
        }
        clearUncommitted()
        times = committedTimes
    }

    private func commit(_ slot: Slot) {
        slotBytes -= slot.size
        slot.committed = slot.current
        slot.isUncommitted = false
        slot.isUnsaved = true
        if slot.committed == nil, !slot.mayBeInDatabase {
            slots[CacheKey(bytes: slot.key)] = nil
        } else {
            slotBytes += slot.size
        }
    }

    private func clearUncommitted() {
        uncommitted.removeAll(keepingCapacity: true)
        undoLog.removeAll(keepingCapacity: true)
        uncommittedBytes = 0
    }

    /// For queries. It does not change the cache.
    func committedEntry(for key: [UInt8]) throws -> Entry? {
        guard let cached = slots[CacheKey(bytes: key)] else { return try database.entry(for: key, in: id) }
        return cached.committed
    }

    // MARK: The database

    /// Writes the committed changes to the database. There must be no uncommitted ones.
    func save(emptyingCache: Bool) throws {
        precondition(uncommitted.isEmpty, "the cache holds the only copy of an uncommitted change")
        // SQLite writes neighbouring keys several times faster than scattered ones.
        let unsaved = slots.values.filter(\.isUnsaved).sorted { $0.key.lexicographicallyPrecedes($1.key) }
        try database.save(unsaved.lazy.map { (key: $0.key, entry: $0.committed) }, in: id, checkpoint: checkpoint)
        for slot in unsaved {
            slot.isUnsaved = false
            slot.mayBeInDatabase = slot.committed != nil
        }
        if emptyingCache { emptyCache() }
    }

    /// A page of the entries of the last save, in the order of their keys.
    func savedEntries(after last: [UInt8], limit: Int) throws -> [(key: [UInt8], entry: Entry)] {
        try database.entries(in: id, after: last, limit: limit)
    }

    private func emptyCache() {
        slots = [:]
        slotBytes = 0
        dueQueue = DueQueue(sortsKeys: dueQueue.sortsKeys)
        lastLoadedDueKey = Self.beforeAllDueKeys
    }

    // MARK: Restoring

    /// Why the rest of the changelog cannot bring this copy up to date; nil if the checkpoint shows no such reason.
    func reasonToReset(now: WallTime) -> String? {
        if checkpoint.topicID != changelog.topicID { return "the changelog was deleted and created again" }
        return mayMissTombstones(now: now) ? "it may have missed deletions" : nil
    }

    private func mayMissTombstones(now: WallTime) -> Bool {
        // The setting may have changed at any time since the checkpoint.
        checkpoint.currentAt < now.timestamp - min(checkpoint.validityMs, changelog.validityMs)
    }

    /// Forgets everything, so that the whole changelog is read.
    func reset(now: WallTime) throws {
        checkpoint = Checkpoint(
            topicID: changelog.topicID, lastRecord: nil, currentAt: now.timestamp, validityMs: changelog.validityMs)
        emptyCache()
        try database.reset(id, to: checkpoint)
    }

    /// Applies a committed record of the changelog.
    func restore(_ record: ConsumerRecord) throws {
        database.checkIsolation()
        guard let key = record.key else { throw StoreReader.malformed }
        let entry = try record.value.map(Entry.init(changelogValue:))
        let slot = slots[CacheKey(bytes: key)] ?? add(Slot(key: key, saved: nil, mayBeInDatabase: true))
        setCurrent(entry, of: slot)
        commit(slot)
        checkpoint.lastRecord = ChangelogPosition(of: record)
    }

    /// - Parameter time: when the changelog had the end that was reached.
    /// - Throws: if the reading has taken so long that compaction may have removed a tombstone after its key was read.
    func finishRestoring(startedAt time: WallTime, now: WallTime) throws {
        if checkpoint.lastRecord != nil, mayMissTombstones(now: now) {
            throw KafkaError(
                .unavailable,
                "restoring \(partition) has taken too long: if that happens again, raise its delete.retention.ms")
        }
        times = try committedEntry(for: StoreKey.streamTime).map(StoreTimes.init(entry:)) ?? StoreTimes()
        if PlantedStreamBug.windowReopensAfterRestart.isOn { times.watermark = -1 }
        didCommit(lastRecord: nil, startedAt: time)
    }
}

/// The compacted topic that backs a store.
struct Changelog: Sendable {
    let topic: String
    let topicID: String
    /// For how long a copy that was up to date can still be brought up to date. It is half of the topic's
    /// `delete.retention.ms`, which leaves time for the reading and for clocks that differ.
    let validityMs: Int64
    /// Of a key and its value together.
    let maximumRecordBytes: Int
}

extension KafkaProducer.Configuration {
    /// Of a record's key, value and headers together. The rest is left for the fields of the record and its batch.
    var maximumPayloadBytes: Int { maximumRequestBytes - 256 }
}
