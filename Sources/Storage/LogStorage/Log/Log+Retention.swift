import MartletBugInjection
import MartletClocks
import MartletFiles

/// Why a segment is deleted.
public enum DeletionReason: Sendable, Equatable {
    /// Its newest record is older than `retention.ms`.
    case time
    /// The log is larger than `retention.bytes`.
    case size
    /// All its records lie before the log's start.
    case startOffset
    /// The bucket has its records, which stay a part of the log. `local.retention.*` does not keep it, or the disk is full.
    case localRetention
}

/// Which segments a retention check may delete.
public enum RetentionScope: Comparable, Sendable {
    /// Segments whose records all lie before the log's start.
    case deletedRecords
    /// Those, and what `retention.bytes` does not keep. No clock decides.
    case size
    /// Those, and what `retention.ms` and `retention.bytes` do not keep.
    case all
}

/// A segment that was taken out of a log.
public struct DeletedSegment: Sendable, Equatable {
    public var baseOffset: Int64
    public var nextOffset: Int64
    /// Bytes.
    public var size: Int64
    public var reason: DeletionReason
}

/// The files of deleted segments, for the blocking pool: `rename` soon, `remove` after `delayMs`.
public struct SegmentDeletion: Sendable {
    public let segments: [DeletedSegment]
    /// `file.delete.delay.ms`
    public let delayMs: Int64
    /// The base offsets of the segments whose files have changed since their last sync.
    let unsyncedSegments: [Int64]
    let snapshots: [Int64]
    /// The state of the producers at the beginning of the first segment that is left; nil if a file has it already.
    let newSnapshot: WaitingSnapshot?
    /// The base offset of the first segment that is left.
    let firstSegment: Int64
    /// The base offset of the active segment if its file must be created: its name is what keeps the end of the log.
    let emptySegment: Int64?
    let start: StartMarker
    let location: LogLocation

    /// Gives the files their `.deleted` names, the oldest segment first. Each change is durable before the next one, so
    /// that a power loss leaves no hole in the log. For the same reason the deletions of one log must be performed in
    /// their order.
    ///
    /// Some small files have to be written first. If the disk has no space for them, the space that the segments have
    /// reserved is released, and then their offset and time indexes are removed, which recovery can rebuild. The
    /// `DeletionReserve` is released too. If that is not enough this throws before any segment is renamed, and it can be
    /// tried again.
    ///
    /// - Throws: if a file cannot be written, renamed or synced.
    public func rename() throws(FileError) {
        do throws(FileError) {
            try prepare()
        } catch {
            guard error.isOutOfSpace else { throw error }
            try freeSpace()
            try prepare()
        }
        for segment in segments {
            for path in paths(of: segment) { try rename(path) }
            try location.fileSystem.syncDirectory(location.directory)
        }
        for path in snapshotPaths { try rename(path) }
    }

    private func prepare() throws(FileError) {
        // As after any roll, a segment is synced before the producer snapshot at its end is written.
        for segment in unsyncedSegments { try syncIfPresent(location.path(segment, .log)) }
        if let emptySegment { _ = try location.fileSystem.open(location.path(emptySegment, .log), .readWriteCreate) }
        try keepProducers()
        // Recovery removes the segments before the marker, so it comes after the files that replace them.
        try location.fileSystem.syncDirectory(location.directory)
        try start.raise(in: location)
        try location.fileSystem.syncDirectory(location.directory)
    }

    private func freeSpace() throws(FileError) {
        for segment in segments {
            for kind in [LogFiles.Kind.offsetIndex, .timeIndex] {
                try location.fileSystem.removeIfPresent(location.path(segment.baseOffset, kind))
            }
            let path = location.path(segment.baseOffset, .log)
            guard try location.fileSystem.status(path) != nil else { continue }
            let file = try location.fileSystem.open(path, .readWrite)
            try file.truncate(to: try file.size())
        }
        DeletionReserve(for: location).release()
    }

    /// Makes the snapshot at the new first segment durable: without the deleted segments, nothing else records their
    /// producers.
    private func keepProducers() throws(FileError) {
        let path = location.path(firstSegment, .snapshot)
        if let newSnapshot { return try location.fileSystem.replace(path, with: newSnapshot.bytes, sync: true) }
        try syncIfPresent(path)
    }

    private func syncIfPresent(_ path: String) throws(FileError) {
        do {
            try location.fileSystem.open(path, .readWrite).sync()
        } catch {
            if !error.isMissing { throw error }
        }
    }

    private func rename(_ path: String) throws(FileError) {
        do {
            try location.fileSystem.rename(path, to: path + LogFiles.deletedSuffix)
        } catch {
            if !error.isMissing { throw error }
        }
    }

    /// - Throws: if a file cannot be removed.
    public func remove() throws(FileError) {
        for path in segments.flatMap(paths) + snapshotPaths {
            try location.fileSystem.removeIfPresent(path + LogFiles.deletedSuffix)
        }
    }

    private func paths(of segment: DeletedSegment) -> [String] {
        ([.log] + LogFiles.Kind.indexes).map { location.path(segment.baseOffset, $0) }
    }

    private var snapshotPaths: [String] { snapshots.map { location.path($0, .snapshot) } }
}

extension Log {
    /// Compares the time indexes that `enforceRetention` relies on with the records: it never deletes a segment by time
    /// without that. To be called and awaited before it.
    public func confirmTimes(now: WallTime) -> LogQueryResult<Void> {
        guard configuration.cleanupPolicy.contains(.delete), configuration.retentionMs >= 0 else { return .ready(()) }
        let (limit, overflow) = now.timestamp.subtractingReportingOverflow(configuration.retentionMs)
        if overflow { return .ready(()) }
        return beginQuery { (segments, mode) throws(ReadFailure) in try segments.confirmTimes(before: limit, mode) }
    }

    /// Whether a log with small segments for its `retention.bytes` has one too many. Thousands could follow before the next periodic check.
    public var needsSizeCheck: Bool {
        let rollBytes = configuration.rollBytes
        return rollBytes < configuration.segmentLimit && size > configuration.retentionBytes + rollBytes
    }

    /// Whether `enforceRetention` has to wait for the end of a sync, a compaction or a truncation.
    public var postponesRetention: Bool { syncState.isSyncInFlight || isCompacting || isTruncating }

    /// Removes the segments that `cleanup.policy`, `retention.ms`, `retention.bytes` and the log's start allow to
    /// delete: whole segments, the oldest first, with all records below the high watermark. nil if there are none.
    ///
    /// The log's start moves at once; the returned value then deletes the files. Nothing is removed while
    /// `postponesRetention` is true, and no segment that a staged write adds to or rolls. One with logged writes that
    /// are not synced stays too, as its deletion is not durable at once; `awaitsSync` is true then.
    ///
    /// - Parameters:
    ///   - scope: what may let a segment go.
    ///   - isDiskFull: whether a tiered log is to keep no segment that the bucket has.
    ///   - verifiedEnd: the end of the `offsetsLeavingDisk` that have just been read from the bucket. No later segment is
    ///     left to the bucket.
    ///   - bounds: what stays although it has expired.
    public func enforceRetention(
        now: WallTime, highWatermark: Int64, scope: RetentionScope = .all, isDiskFull: Bool = false,
        verifiedEnd: Int64 = 0, bounds: ExpiryBounds = .unbounded
    ) -> SegmentDeletion? {
        guard failure == nil, !postponesRetention, !segments.segments.contains(where: \.isBeingNamed) else {
            return nil
        }
        var check = RetentionCheck(of: self, now: now, scope: scope, isDiskFull: isDiskFull)
        check.bounds = bounds
        var deleted: [DeletedSegment] = []
        for segment in segments.segments {
            guard segment.isSealed || segment.size > 0 && staged.isEmpty, !awaitsSealing(segment),
                segment.nextOffset <= min(highWatermark, retainedOffset ?? .max),
                let reason = check.reason(toDelete: segment)
            else { break }
            // A restart would believe the snapshot after the segment, which lacks the same transactions.
            if reason == .localRetention, firstUndecidedOffset(from: logStartOffset) != nil { break }
            if reason == .localRetention, segment.nextOffset > verifiedEnd { break }
            if hasLoggedWrites, segment.nextOffset > syncedOffset {
                requestSyncOfLoggedWrites()
                if awaitsSync { break }
            }
            check.remove(segment, because: reason)
            deleted.append(
                DeletedSegment(
                    baseOffset: segment.baseOffset, nextOffset: segment.nextOffset, size: segment.size, reason: reason))
        }
        guard let newStart = deleted.last?.nextOffset else { return nil }
        if deleted.count == segments.segments.count { replaceActive(now: now) }
        return remove(deleted, newStart: max(newStart, localStartOffset))
    }

    /// A rolled segment is deleted only after the sync that completes its indexes, unless these have found no space.
    private func awaitsSealing(_ segment: Segment) -> Bool {
        let lacksOnlySpace = syncState.hasRemainder && segment.nextOffset <= syncedOffset
        return segment.needsSealing && !lacksOnlySpace
    }

    /// Begins a new segment if all others are deleted. Those no longer need to be sealed.
    private func replaceActive(now: WallTime) {
        roll(now: now)
        for index in segments.segments.indices { segments.segments[index].needsSealing = false }
    }

    private func remove(_ deleted: [DeletedSegment], newStart: Int64) -> SegmentDeletion {
        precondition(!postponesRetention, "no segment is deleted during a sync, a compaction or a truncation")
        let loggedEnd = syncState.writeAhead.unreleased?.upperBound ?? .min
        precondition(
            isRetired || deleted.allSatisfy { min($0.nextOffset, loggedEnd) <= syncedOffset },
            "no segment is deleted while only the write-ahead log has a part of it")
        precondition(deleted.count < segments.segments.count, "a log keeps a segment, whose name is its end")
        // The deletion is not durable at once. If the next sync left out a deleted segment:
        //
        // 1. A write to it has failed, and was cut off.
        // 2. A batch in the next segment is synced and acknowledged.
        // 3. A power loss brings back the deleted segment, with the remains of the failed write.
        // 4. Recovery cuts the log there, and the next segment with it.
        let unsynced = segments.segments.prefix(deleted.count).filter(\.isDirty).map(\.baseOffset)
        if !unsynced.isEmpty { syncState.dirty.closedFiles = true }
        segments.segments.removeFirst(deleted.count)
        generation += 1
        localStartOffset = newStart
        let lastExpired = deleted.last { $0.reason == .time || $0.reason == .size }
        deletedOffset = max(deletedOffset, lastExpired?.nextOffset ?? 0)
        updateLogStart()
        syncState.dirty.leaderEpochs = true
        let first = segments.segments[0].baseOffset
        let (newSnapshot, obsolete) = snapshots.segmentsDeleted(before: first)
        return SegmentDeletion(
            segments: deleted, delayMs: configuration.fileDeleteDelayMs, unsyncedSegments: unsynced,
            snapshots: obsolete, newSnapshot: newSnapshot, firstSegment: first,
            emptySegment: segments.segments[0].exists ? nil : first, start: startMarker, location: location)
    }

    /// Moves the log's start up to `offset`, which must not lie above the high watermark. Segments that lie wholly
    /// before it are deleted by the next `enforceRetention`. Returns false if the start is there already.
    ///
    /// The new start is durable once the directory's log start checkpoint contains it. The next sync, which is due now,
    /// also writes it into the start marker and the leader epochs' file.
    @discardableResult
    public func deleteRecords(before offset: Int64) -> Bool {
        guard offset > logStartOffset, offset <= logEndOffset, !isTruncating else { return false }
        deletedOffset = offset
        localStartOffset = max(localStartOffset, offset)
        updateLogStart()
        syncState.dirty.leaderEpochs = true
        syncState.dirty.logStart = true
        return true
    }

    var startMarker: StartMarker { StartMarker(localStartOffset: localStartOffset, deletedOffset: deletedOffset) }

    /// The base offset of the first segment, which may begin with deleted records.
    public var firstSegmentOffset: Int64 { segments.segments[0].baseOffset }
}

// MARK: - Descriptors

extension Log {
    /// The number of files that the log has open.
    public var openFileCount: Int { segments.segments.reduce(0) { $0 + $1.openFiles } }

    /// Whether the file of the active segment is open.
    public var isActiveSegmentOpen: Bool { segments.active.log != nil }

    /// Whether the next sync has to be one of the whole file system, since a file with unsynced writes was closed.
    public var needsVolumeSync: Bool { syncState.dirty.closedFiles }

    /// Closes all files, unless a write or a sync is under way. They are opened again when they are needed.
    public func closeIdleFiles() {
        guard staged.isEmpty, !syncState.isSyncInFlight else { return }
        for index in segments.segments.indices where segments.segments[index].openFiles > 0 {
            if segments.segments[index].isDirty, !PlantedBug.closedFileNotSynced.isOn {
                syncState.dirty.closedFiles = true
            }
            segments.segments[index].closeFiles()
        }
    }
}
