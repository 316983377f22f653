import MartletBugInjection
import MartletBytes
import MartletClocks
import MartletFiles
import MartletMetadata

/// The store as a journal of entries with ids. If the outcome of a write is unknown, it finds out whether the entry was
/// stored. Every call blocks.
struct EntryJournal: Sendable {
    struct Opened: Sendable {
        var journal: EntryJournal
        var deliveries: [MetadataDelivery]
        var notices: [StoreNotice]
        /// When the newest entry or snapshot was written; nil for an empty journal.
        var storedAt: WallTime?
    }

    struct Appended: Sendable {
        /// The entries that the follower does not have yet.
        var entries: [MetadataEntry] = []
        var outcome: ProposalOutcome
    }

    private var store: EmbeddedStore
    /// The position of the last record of the newest entry.
    private var position: MetadataPosition
    /// Whether this process has begun a controller epoch. It does so with its first append.
    private var isController = false
    private var isClosed = false
    /// Set if the log goes on elsewhere. It takes no changes then.
    private(set) var successor: LogSuccessor?

    private var newest: ProposalID { ProposalID(position) }

    // MARK: Opening

    static func open(
        _ directory: String, on fileSystem: any FileSystem, mayBeNew: Bool, wasClosed: Bool, now: WallTime
    ) throws(StoreError) -> Opened {
        let (store, contents) = try EmbeddedStore.open(
            directory, on: fileSystem, mayBeNew: mayBeNew, wasClosed: wasClosed, now: now)
        var journal = EntryJournal(store: store, position: .start)
        var deliveries: [MetadataDelivery] = []
        if let snapshot = contents.snapshot {
            journal.position = MetadataPosition(
                offset: snapshot.endOffset - 1, controllerEpoch: snapshot.controllerEpoch)
            let records = try MetadataRecord.decoded(snapshot.records, at: snapshot.endOffset)
            deliveries.append(
                .snapshot(
                    MetadataSnapshotPart(
                        entry: journal.newest,
                        content: MetadataSnapshot(position: journal.position, records: records))))
        }
        let entries = try journal.follow(contents.batches)
        if !entries.isEmpty { deliveries.append(.entries(entries)) }
        let storedAt = (contents.batches.last?.time ?? contents.snapshot?.time).map(WallTime.init(timestamp:))
        return Opened(journal: journal, deliveries: deliveries, notices: contents.notices, storedAt: storedAt)
    }

    private init(store: EmbeddedStore, position: MetadataPosition) {
        self.store = store
        self.position = position
    }

    private mutating func follow(_ batches: [JournalBatch]) throws(StoreError) -> [MetadataEntry] {
        var entries: [MetadataEntry] = []
        for batch in batches {
            if let record = batch.records.first, let successor = try successor(record, at: batch.firstOffset) {
                self.successor = successor
                continue
            }
            let records = try MetadataRecord.decoded(batch.records, at: batch.firstOffset)
            entries.append(
                follow(
                    MetadataBatch(
                        firstOffset: batch.firstOffset, controllerEpoch: batch.controllerEpoch, time: batch.time,
                        records: records)))
        }
        return entries
    }

    private func successor(_ record: EncodedRecord, at offset: Int64) throws(StoreError) -> LogSuccessor? {
        do { return try LogSuccessor(record) } catch { throw .record(offset: offset, error) }
    }

    /// Makes the entry of the next batch, which is the newest entry from now on.
    private mutating func follow(_ batch: MetadataBatch) -> MetadataEntry {
        let predecessor = newest
        position = MetadataPosition(offset: batch.endOffset - 1, controllerEpoch: batch.controllerEpoch)
        return MetadataEntry(id: newest, predecessor: predecessor, batch: batch)
    }

    // MARK: Appending

    /// Appends records if `predecessor` is the newest entry. After a failed write or sync the content of the disk is
    /// unknown. The files are then opened again, as at a start, which shows whether the entry was stored. If it was
    /// not, it is written once more.
    mutating func append(_ records: [MetadataRecord], behind predecessor: ProposalID, now: WallTime) -> Appended {
        if isClosed { return Appended(outcome: .refused("the metadata log is closed")) }
        do throws(StoreError) {
            let found = store.failure == nil || records.isEmpty ? [] : try repair(now: now)
            guard predecessor == newest else { return Appended(entries: found, outcome: .overtaken) }
            if let successor { return Appended(outcome: .failed("the metadata moves to \(successor.address)")) }
        } catch {
            return Appended(outcome: .failed("\(error)"))
        }
        guard !records.isEmpty else { return Appended(outcome: .stored(position)) }
        let encoded = records.map(EncodedRecord.init)
        let first = write(records, encoded, now: now)
        guard case .failed = first.outcome else { return first }
        do throws(StoreError) {
            let found = try repair(now: now)
            return found.isEmpty || PlantedBug.foundProposalWrittenAgain.isOn
                ? write(records, encoded, now: now) : Appended(entries: found, outcome: .stored(position))
        } catch {
            return Appended(outcome: .failed("\(error)"))
        }
    }

    /// Ends the log, which goes on elsewhere.
    mutating func move(to next: LogSuccessor, now: WallTime) -> MoveOutcome {
        if isClosed { return .refused("the metadata log is closed") }
        do throws(StoreError) {
            if store.failure != nil { _ = try repair(now: now) }
            if let successor {
                return successor == next ? .moved : .refused("it moves to \(successor.address) already")
            }
            try begin(now: now)
            _ = try store.append([next.record], fencedBy: store.controllerEpoch, now: now)
            successor = next
            return .moved
        } catch {
            switch error {
            case .disk, .tooLarge: return .refused("\(error)")
            default: return .unknown("\(error)")
            }
        }
    }

    private mutating func begin(now: WallTime) throws(StoreError) {
        if !isController { _ = try store.campaign(now: now) }
        isController = true
    }

    private mutating func write(_ records: [MetadataRecord], _ encoded: [EncodedRecord], now: WallTime) -> Appended {
        do throws(StoreError) {
            try begin(now: now)
            let epoch = store.controllerEpoch
            let offset = try store.append(encoded, fencedBy: epoch, now: now)
            let batch = MetadataBatch(
                firstOffset: offset, controllerEpoch: epoch, time: now.timestamp, records: records)
            return Appended(entries: [follow(batch)], outcome: .stored(position))
        } catch {
            switch error {
            case .disk, .tooLarge: return Appended(outcome: .refused("\(error)"))
            default: return Appended(outcome: .failed("\(error)"))
            }
        }
    }

    /// Opens the files again after a failed write or sync.
    ///
    /// - Returns: the entries after the newest known one. That can only be the entry of the failed write.
    private mutating func repair(now: WallTime) throws(StoreError) -> [MetadataEntry] {
        let end = store.endOffset
        let (reopened, contents) = try EmbeddedStore.open(
            store.directory, on: store.fileSystem, mayBeNew: false, now: now)
        guard reopened.endOffset >= end else {
            throw .missingRecords(from: reopened.endOffset, directory: store.directory)
        }
        let found = try follow(contents.batches.filter { $0.firstOffset >= end })
        store = reopened
        isController = false
        return found
    }

    // MARK: Snapshots and the end

    func wantsSnapshot(now: WallTime) -> Bool { !isClosed && successor == nil && store.wantsSnapshot(now: now) }

    /// Writes a snapshot of `image`.
    mutating func writeSnapshot(of image: ClusterImage, now: WallTime) throws(StoreError) {
        try store.write(Snapshot(of: image, time: now.timestamp))
    }

    /// Why `eraseHistory` has not begun.
    enum ErasureRefusal: String, Error, CustomStringConvertible {
        case ended = "the metadata log has ended"
        case outdatedImage = "the snapshot is not one of the newest entry"

        var description: String { rawValue }
    }

    /// Writes a snapshot of `image`, and deletes all older journal and snapshot files.
    ///
    /// - Throws: an `ErasureRefusal`, or a `StoreError` if a file operation fails. Older files may remain then.
    mutating func eraseHistory(keeping image: ClusterImage, now: WallTime) throws {
        guard !isClosed, successor == nil else { throw ErasureRefusal.ended }
        guard image.position.offset + 1 == store.endOffset else { throw ErasureRefusal.outdatedImage }
        try writeSnapshot(of: image, now: now)
        try store.removeFilesBeforeSnapshot()
    }

    /// Ends the journal. It counts as closed even if that fails.
    mutating func close(now: WallTime) throws(StoreError) {
        isClosed = true
        try store.close(now: now)
    }
}

extension Snapshot {
    init(of image: ClusterImage, time: Int64) {
        self.init(
            endOffset: image.position.offset + 1, controllerEpoch: image.position.controllerEpoch, time: time,
            records: image.snapshotRecords().map(EncodedRecord.init))
    }
}

extension ProposalID {
    /// Makes the id of an entry from its position, since the files have no ids. A position is unique: each epoch
    /// belongs to one controller, which stores each offset once.
    fileprivate init(_ position: MetadataPosition) {
        guard position.offset >= 0 else {
            self = .none
            return
        }
        self.init(UUID(high: UInt64(UInt32(bitPattern: position.controllerEpoch)) + 1, low: UInt64(position.offset)))
    }
}
