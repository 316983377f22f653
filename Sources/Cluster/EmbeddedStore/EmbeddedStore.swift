import MartletBugInjection
import MartletClocks
import MartletFiles

/// The files of the embedded metadata log: a journal of all changes, and snapshots that replace its older part.
///
/// Every call blocks until the disk has done its work. A value describes the files at one moment: do not use a copy
/// that was made before a change.
package struct EmbeddedStore: Sendable {
    /// A new snapshot is due after this number of bytes in the journal.
    package static var snapshotBytes: Int64 { Threshold.metadataSnapshot.isSmall ? 2_048 : 20 << 20 }
    /// If there are changes, a new snapshot is due after this time, in milliseconds.
    package static let snapshotInterval: Int64 = 3_600_000
    static let snapshotsKept = 2

    let directory: String
    let fileSystem: any FileSystem
    private var journal: Journal
    /// The offset of the next record.
    package private(set) var endOffset: Int64
    /// The epoch of the present controller. Only its appends are accepted.
    package private(set) var controllerEpoch: Int32
    /// The end offset of the newest snapshot that was read or written; 0 if there is none.
    private var snapshotEnd: Int64
    private var snapshotTime: Int64
    private var bytesSinceSnapshot: Int64
    /// The failed write or sync after which the content of the disk is unknown. The files must be opened again then.
    package private(set) var failure: FileError?

    init(
        directory: String, fileSystem: any FileSystem, journal: Journal, endOffset: Int64, controllerEpoch: Int32,
        snapshot: Snapshot?, bytesSinceSnapshot: Int64, now: WallTime
    ) {
        self.directory = directory
        self.fileSystem = fileSystem
        self.journal = journal
        self.endOffset = endOffset
        self.controllerEpoch = controllerEpoch
        self.bytesSinceSnapshot = bytesSinceSnapshot
        snapshotEnd = snapshot?.endOffset ?? 0
        snapshotTime = snapshot?.time ?? now.timestamp
    }

    /// Begins a new controller epoch, which is on the disk when this returns. Appends of earlier epochs are refused
    /// from now on.
    ///
    /// - Throws: if the journal cannot be written, or the epochs are exhausted.
    package mutating func campaign(now: WallTime) throws(StoreError) -> Int32 {
        guard controllerEpoch < Int32.max else { throw .fenced(currentEpoch: controllerEpoch) }
        if !PlantedBug.controllerEpochNotStored.isOn {
            try write(
                JournalBatch(
                    firstOffset: endOffset, controllerEpoch: controllerEpoch + 1, time: now.timestamp, records: []))
        }
        controllerEpoch += 1
        return controllerEpoch
    }

    /// Appends records, all or none. They are on the disk when this returns.
    ///
    /// - Returns: the offset of the first record.
    /// - Throws: `fenced` if `epoch` is not the current one; `disk` and `tooLarge` if nothing was changed; `stopped` if
    ///   it is unknown whether the records will be there after a restart. All later calls fail too then.
    package mutating func append(_ records: [EncodedRecord], fencedBy epoch: Int32, now: WallTime) throws(StoreError)
        -> Int64
    {
        guard epoch == controllerEpoch else { throw .fenced(currentEpoch: controllerEpoch) }
        let batch = JournalBatch(firstOffset: endOffset, controllerEpoch: epoch, time: now.timestamp, records: records)
        try write(batch)
        endOffset = batch.endOffset
        return batch.firstOffset
    }

    /// Whether the journal is so long or so old that a new snapshot is due.
    package func wantsSnapshot(now: WallTime) -> Bool {
        guard failure == nil, endOffset > snapshotEnd else { return false }
        return bytesSinceSnapshot >= EmbeddedStore.snapshotBytes
            || now.ageMs(of: snapshotTime) >= EmbeddedStore.snapshotInterval
    }

    /// Writes a snapshot and begins a new journal. Then removes the files that are not needed any more: the last two
    /// snapshots and the journals after them stay.
    ///
    /// - Throws: `disk` if no snapshot was written and nothing else has changed; `stopped` as `append` does.
    package mutating func write(_ snapshot: Snapshot) throws(StoreError) {
        precondition((0...endOffset).contains(snapshot.endOffset), "a snapshot ends within the appended records")
        try checkRunning()
        let content = try snapshot.encoded()
        let header = FileHeader(.journal, offset: endOffset, controllerEpoch: controllerEpoch, time: snapshot.time)
        do throws(StoreError) {
            let files = try listFiles()
            _ = try files.create(snapshot.name.fileName, content: content)
            snapshotEnd = snapshot.endOffset
            snapshotTime = snapshot.time
            if files.journals.last != endOffset {
                let finished = journal
                journal = try Journal(creating: header, in: files)
                finished.releaseSpace()
                journal.reserveSpace()
            }
            bytesSinceSnapshot = 0
        } catch {
            throw noted(error)
        }
        removeOldFiles()
    }

    /// Removes all files that the newest snapshot replaces. Until the next one, nothing can be read in its place if it is damaged.
    func removeFilesBeforeSnapshot() throws(StoreError) {
        let files = try listFiles()
        do throws(FileError) {
            for snapshot in files.snapshots where snapshot.endOffset < snapshotEnd {
                try fileSystem.removeFile(files.path(snapshot.fileName))
            }
            for (journal, next) in zip(files.journals, files.journals.dropFirst()) where next <= snapshotEnd {
                try fileSystem.removeFile(files.path(StoreFiles.journalName(journal)))
            }
            try fileSystem.syncDirectory(directory)
        } catch {
            throw .disk(error)
        }
    }

    /// Ends the journal with an empty frame. Without it, damage to the last record could look like a write that a power
    /// loss has cut short.
    ///
    /// - Throws: if the journal cannot be written.
    package mutating func close(now: WallTime) throws(StoreError) {
        try write(
            JournalBatch(firstOffset: endOffset, controllerEpoch: controllerEpoch, time: now.timestamp, records: []))
    }

    private mutating func write(_ batch: JournalBatch) throws(StoreError) {
        try checkRunning()
        let before = journal.size
        do throws(StoreError) { try journal.append(batch) } catch { throw noted(error) }
        bytesSinceSnapshot += journal.size - before
    }

    private func checkRunning() throws(StoreError) {
        if let failure { throw .stopped(failure) }
    }

    /// Remembers the error if it ends all writing.
    private mutating func noted(_ error: StoreError) -> StoreError {
        if case .stopped(let failure) = error { self.failure = failure }
        return error
    }

    private func listFiles() throws(StoreError) -> StoreFiles {
        do { return try StoreFiles(directory: directory, fileSystem: fileSystem) } catch { throw .disk(error) }
    }

    /// Files that cannot be removed now are removed after the next snapshot.
    private func removeOldFiles() {
        guard let files = try? StoreFiles(directory: directory, fileSystem: fileSystem) else { return }
        for snapshot in files.snapshots.dropLast(EmbeddedStore.snapshotsKept) {
            try? fileSystem.removeFile(files.path(snapshot.fileName))
        }
        guard files.snapshots.count >= EmbeddedStore.snapshotsKept,
            let oldest = files.snapshots.suffix(EmbeddedStore.snapshotsKept).first
        else { return }
        for (journal, next) in zip(files.journals, files.journals.dropFirst()) where next <= oldest.endOffset {
            try? fileSystem.removeFile(files.path(StoreFiles.journalName(journal)))
        }
    }
}
