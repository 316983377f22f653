import MartletBugInjection
import MartletFiles

/// What a sync left undone because the disk was full. Acknowledged records do not depend on any of it. The log's
/// recovery point does not move until it is done, so that recovery would do it.
public struct SyncRemainder: Sendable, Equatable {
    /// The base offsets of segments whose indexes are not complete.
    var seals: Set<Int64> = []
    var hasLeaderEpochs = false
    /// Whether the leader epochs are in a temporary file, which `LogSync.renameLeaderEpochs` puts in place.
    public internal(set) var hasTemporaryEpochs = false
    /// The offsets of producer snapshots at the beginning of a segment that have no file.
    var snapshots: Set<Int64> = []

    /// Nothing was left undone.
    public static let none = SyncRemainder()
}

/// One sync of a log: what has to be made durable, and the small files that go with it. For the sync thread.
///
/// `perform` does everything. A round over many logs calls `prepare` for each, syncs the whole file system, calls
/// `renameLeaderEpochs` and syncs again if any log needs that, and calls `finish` for each. The batches become durable
/// even on a full disk; only small files may be left out, and the remainder lists them.
public struct LogSync: Sendable {
    /// The log's recovery point after this sync.
    public let upTo: Int64
    /// Files with writes that are not durable, the oldest segment first.
    public let files: [any File]
    /// Whether a file with such writes has been closed, so that only a sync of the whole file system will do. To open the
    /// file again and sync it would hide an error:
    ///
    /// 1. The kernel writes the closed file's pages in the background, and fails.
    /// 2. It evicts the inode, which held the error. Only the file system as a whole remembers it.
    /// 3. The file is opened again, and its sync succeeds. The write-ahead log releases the only copy of the batches.
    public let needsVolumeSync: Bool
    let seals: [SegmentSeal]
    let leaderEpochs: [UInt8]?
    let canRebuildLeaderEpochs: Bool
    let startMarker: StartMarker?
    let transactionChecksums: [UInt8]?
    let offsetChecksums: OffsetChecksumFile?
    let isDirectoryDirty: Bool
    let snapshots: [WaitingSnapshot]
    let obsoleteSnapshots: [Int64]
    /// The path of the active segment's transaction index. It is synced with a producer snapshot, since recovery does
    /// not rebuild what lies before the snapshot.
    let transactionIndex: String?
    let location: LogLocation

    /// The directory whose names have to be made durable as well.
    public var directory: String? {
        let replacesFile = leaderEpochs != nil || transactionChecksums != nil || offsetChecksums != nil
        return isDirectoryDirty || replacesFile ? location.directory : nil
    }

    /// How many segments have batches or indexes that are not durable.
    public var segmentCount: Int { max(files.count, seals.count) }

    /// Completes the files of sealed segments and writes the small files. Returns what was left undone for lack of
    /// space.
    ///
    /// - Parameter forVolumeSync: whether the whole file system is synced next, in place of `sync`.
    /// - Throws: if a write fails, except for lack of space or descriptors.
    public func prepare(forVolumeSync: Bool = false) throws(FileError) -> SyncRemainder {
        var remainder = SyncRemainder()
        for seal in seals where try !seal.perform(location) { remainder.seals.insert(seal.baseOffset) }
        try startMarker?.raiseUnlessDiskFull(in: location)
        if let leaderEpochs {
            do throws(FileError) {
                if forVolumeSync {
                    remainder.hasTemporaryEpochs = try location.writeLeaderEpochsWithoutSync(
                        leaderEpochs, canBeRebuilt: canRebuildLeaderEpochs)
                } else {
                    remainder.hasLeaderEpochs = try !location.fileSystem.replaceUnlessDiskFull(
                        location.leaderEpochsPath, with: leaderEpochs, sync: true)
                }
            } catch {
                guard error.isTransient else { throw error }
                remainder.hasLeaderEpochs = true
            }
        }
        if let transactionChecksums {
            // The log works without this file; it only helps to notice damage.
            _ = try location.fileSystem.replaceUnlessDiskFull(
                "\(location.directory)/\(LogFiles.transactionChecksums)", with: transactionChecksums, sync: true)
        }
        // Recovery computes the checksums that the file lacks.
        _ = try offsetChecksums?.storeUnlessDiskFull(in: location)
        return remainder
    }

    /// Puts the temporary file of the leader epochs in place, once a sync of the file system has made it durable.
    ///
    /// - Throws: if the rename fails, except for lack of space.
    public func renameLeaderEpochs(leaving remainder: inout SyncRemainder) throws(FileError) {
        guard remainder.hasTemporaryEpochs else { return }
        remainder.hasTemporaryEpochs = false
        do {
            try location.renameLeaderEpochs()
        } catch {
            guard error.isTransient else { throw error }
            remainder.hasLeaderEpochs = true
        }
    }

    /// Syncs the files and the directory.
    ///
    /// - Throws: if a file cannot be opened or synced. Report it with `Log.syncFailed`.
    public func sync(leaving remainder: SyncRemainder) throws(FileError) {
        if needsVolumeSync { return try location.fileSystem.volume(of: location.directory).sync() }
        for file in files { try file.sync() }
        for seal in seals where !remainder.seals.contains(seal.baseOffset) { try seal.sync(location) }
        if let transactionIndex { try location.fileSystem.open(transactionIndex, .readWriteCreate).sync() }
        if let directory, !PlantedBug.namesNotSynced.isOn { try location.fileSystem.syncDirectory(directory) }
    }

    /// Writes the snapshots of the producers. Those at the beginning of a segment are needed: once older segments are
    /// deleted, nothing else records their producers. All others only make recovery faster.
    ///
    /// - Throws: if a file operation fails, except for a write that lacks space or descriptors.
    public func finish(leaving remainder: inout SyncRemainder) throws(FileError) {
        let isSynced = !PlantedBug.producerSnapshotNotSynced.isOn
        // Recovery does not rebuild indexes in front of a snapshot, so there must be none behind incomplete indexes.
        guard remainder.seals.isEmpty else {
            remainder.snapshots.formUnion(snapshots.filter(\.beginsSegment).map(\.offset))
            return
        }
        var hasSpace = true
        for snapshot in snapshots {
            let path = location.path(snapshot.offset, .snapshot)
            if try !location.fileSystem.replaceUnlessDiskFull(
                path, with: snapshot.bytes, sync: snapshot.beginsSegment && isSynced)
            {
                hasSpace = false
                if snapshot.beginsSegment { remainder.snapshots.insert(snapshot.offset) }
            }
        }
        do {
            if isSynced, snapshots.contains(where: \.beginsSegment) {
                try location.fileSystem.syncDirectory(location.directory)
            }
        } catch {
            guard error.isOutOfDescriptors else { throw error }
            remainder.snapshots.formUnion(snapshots.filter(\.beginsSegment).map(\.offset))
            return
        }
        // Keep the older snapshots if a newer one could not be written.
        guard hasSpace else { return }
        for offset in obsoleteSnapshots { try location.fileSystem.removeIfPresent(location.path(offset, .snapshot)) }
    }

    /// - Throws: as `prepare`, `sync` and `finish` do. Report it with `Log.syncFailed`.
    public func perform() throws(FileError) -> SyncRemainder {
        var remainder = try prepare()
        try sync(leaving: remainder)
        try finish(leaving: &remainder)
        return remainder
    }
}

/// Completes a segment that was rolled: cuts off its reserved space and writes the rest of its indexes.
struct SegmentSeal: Sendable {
    let baseOffset: Int64
    let size: Int64
    let indexWrites: [IndexWrite]

    /// Returns false if the disk has no space for the indexes, which then keep their old length.
    func perform(_ location: LogLocation) throws(FileError) -> Bool {
        do {
            // Truncating a file to its own length releases the space reserved behind its end.
            try location.openForWriting(segment: baseOffset).truncate(to: size)
            for write in indexWrites { try write.perform(location.fileSystem) }
            return true
        } catch {
            guard error.isTransient else { throw error }
            for write in indexWrites { try rollBack(write, location.fileSystem) }
            return false
        }
    }

    /// Without a descriptor the new entries stay in the file. The next attempt writes the same ones again.
    private func rollBack(_ write: IndexWrite, _ fileSystem: any FileSystem) throws(FileError) {
        do {
            try write.rollBack(fileSystem)
        } catch {
            guard error.isOutOfDescriptors else { throw error }
        }
    }

    func sync(_ location: LogLocation) throws(FileError) {
        for write in indexWrites { try location.fileSystem.open(write.path, .readWrite).sync() }
    }
}
