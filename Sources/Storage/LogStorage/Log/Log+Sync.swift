import MartletBugInjection
import MartletClocks
import MartletFiles

extension Log {
    /// Whether a sync is due, or will be when the one under way has ended: as `flush.messages` and `flush.ms` say,
    /// after a roll, and when logged writes are to be released.
    public func isSyncDue(now: WallTime) -> Bool {
        isActiveDue(now: now) || snapshots.hasWaiting || syncState.dirty.logStart || syncState.dirty.offsetChecksums
    }

    /// Makes a sync of all written batches due, whatever `flush.messages` says.
    public func requestSyncOfAllWrites() { syncState.writeAhead.requestSync(upTo: writtenOffset) }

    private func isActiveDue(now: WallTime) -> Bool {
        syncState.isFlushDue(flushMessages: configuration.flushMessages, flushMs: configuration.flushMs, now: now)
    }

    /// The sync that is due; nil if there is none, one is under way, or the buffer has to be flushed first.
    /// `syncCompleted` or `syncFailed` must follow.
    public func takeSync(now: WallTime) -> LogSync? {
        guard !syncState.isSyncInFlight, !isTruncating, failure == nil, buffer.isEmpty, isSyncDue(now: now) else {
            return nil
        }
        return makeSync(includingActive: isActiveDue(now: now))
    }

    private func makeSync(includingActive: Bool) -> LogSync {
        precondition(buffer.isEmpty, "a sync covers only what is in the files")
        let dirty = syncState.beginSync(includingActive: includingActive)
        segments.hints.insert(writtenOffset, in: segments.active.baseOffset, at: segments.active.writtenSize)
        let last = segments.segments.count - 1
        var files: [any File] = []
        var seals: [SegmentSeal] = []
        var upTo = writtenOffset
        var hasTransactions = dirty.transactionChecksums
        for index in segments.segments.indices where segments.segments[index].needsSync {
            let segment = segments.segments[index]
            if segment.isDirty, index == last, !includingActive {
                upTo = min(upTo, segment.baseOffset)
                continue
            }
            let isLeftOut = PlantedBug.rollOvertakesSync.isOn && index != last
            if segment.isDirty, !isLeftOut, let log = segment.log { files.append(log) }
            segments.segments[index].isDirty = false
            if segment.needsSealing {
                seals.append(
                    SegmentSeal(
                        baseOffset: segment.baseOffset, size: segment.writtenSize,
                        indexWrites: segment.indexWrites(location))
                )
                hasTransactions = hasTransactions || !segment.abortedTransactions.isEmpty
            }
        }
        if includingActive, snapshots.isDue, staged.isEmpty { snapshots.add(snapshotAtEnd(beginsSegment: false)) }
        let (newSnapshots, obsoleteSnapshots) = snapshots.beginSync(upTo: upTo) { segments.index(of: $0) != nil }
        precondition(newSnapshots.allSatisfy { $0.offset <= upTo }, "a snapshot follows the sync of its records")
        let syncsTransactionIndex = !newSnapshots.isEmpty && segments.active.storedAbortedTransactions > 0
        return LogSync(
            upTo: upTo, files: files, needsVolumeSync: dirty.closedFiles, seals: seals,
            leaderEpochs: dirty.leaderEpochs && !PlantedBug.leaderEpochsNotStored.isOn ? epochs.encode() : nil,
            canRebuildLeaderEpochs: canRebuildLeaderEpochs,
            startMarker: dirty.logStart ? startMarker : nil,
            transactionChecksums: hasTransactions || syncsTransactionIndex
                ? TransactionChecksums(segments.segments).encode() : nil,
            offsetChecksums: dirty.offsetChecksums || !newSnapshots.isEmpty ? offsetChecksumFile : nil,
            isDirectoryDirty: dirty.directory || !seals.isEmpty, snapshots: newSnapshots,
            obsoleteSnapshots: obsoleteSnapshots,
            transactionIndex: syncsTransactionIndex
                ? location.path(segments.active.baseOffset, .transactionIndex) : nil, location: location)
    }

    /// The content for the file of the offset checksums; nil if the log needs none.
    var offsetChecksumFile: OffsetChecksumFile? {
        guard hasGaps || segments.segments.contains(where: { !$0.offsetChecksums.isEmpty }) else { return nil }
        return OffsetChecksumFile(of: segments.segments)
    }

    func snapshotAtEnd(beginsSegment: Bool) -> WaitingSnapshot {
        let bytes = ProducerSnapshot.encode(producers, after: segments.segments[...])
        return WaitingSnapshot(offset: logEndOffset, bytes: bytes, beginsSegment: beginsSegment)
    }

    /// The sync is done: what it covers is durable. What it left undone is repeated by the next one.
    public func syncCompleted(_ sync: LogSync, leaving remainder: SyncRemainder) {
        syncState.syncCompleted(upTo: sync.upTo, includedDirectory: sync.isDirectoryDirty, leaving: remainder)
        snapshots.syncCompleted(sync.snapshots, unwritten: remainder.snapshots)
        for seal in sync.seals where !remainder.seals.contains(seal.baseOffset) {
            guard let index = segments.index(of: seal.baseOffset) else { continue }
            segments.segments[index].sealed()
        }
    }

    /// The sync failed. The kernel may have dropped the pages, so that a second sync would succeed without having
    /// written them: the log is fenced.
    public func syncFailed(_ error: FileError) {
        syncState.syncFailed()
        if !PlantedBug.failedSyncForgotten.isOn { fence(error) }
    }

    /// Performs the sync that is due on the calling thread.
    ///
    /// - Throws: if the sync fails. The log is fenced then.
    public func syncDue(now: WallTime) throws(FileError) {
        guard let sync = takeSync(now: now) else { return }
        do {
            syncCompleted(sync, leaving: try sync.perform())
        } catch {
            syncFailed(error)
            throw error
        }
    }

    /// Whether the log is one small segment, which has reserved no further space.
    private var isSmall: Bool {
        segmentCount == 1 && segments.active.isSmall && segments.active.allocatedSize <= Segment.blockSize
    }

    private var isEverythingSynced: Bool {
        syncState.isEverythingSynced && !segments.active.isDirty && !snapshots.hasWaiting
    }

    /// The last sync before a clean stop: afterwards everything is durable and all files are complete. The log must not
    /// be used any more. nil if there is nothing to do.
    public func close() -> LogSync? {
        // A log that has failed may have staged batches, which are never written. One that is being truncated, or whose
        // buffer has found no space, has to be recovered by the next start.
        guard failure == nil, !isTruncating, buffer.isEmpty else { return nil }
        precondition(staged.isEmpty && !syncState.isSyncInFlight, "a log is closed between two ticks and two syncs")
        guard logEndOffset > segments.segments[0].baseOffset || segments.active.exists else { return nil }
        if PlantedBug.closedBeforeLastSync.isOn { return nil }
        if isSmall {
            if !segments.active.offsetChecksums.isEmpty { syncState.dirty.offsetChecksums = true }
            // The next start reads the batches, which is as fast as reading indexes and a snapshot.
            return isEverythingSynced ? nil : makeSync(includingActive: true)
        }
        segments.active.addTimeIndexEntry()
        let isSnapshotCurrent = snapshots.offsets.last == logEndOffset
        if isEverythingSynced, isSnapshotCurrent, !segments.active.hasPendingIndexEntries { return nil }
        segments.active.needsSealing = segments.active.exists
        if !isSnapshotCurrent { snapshots.add(snapshotAtEnd(beginsSegment: false)) }
        return makeSync(includingActive: true)
    }
}

extension Segment {
    fileprivate var needsSync: Bool { isDirty || needsSealing }

    fileprivate mutating func sealed() {
        needsSealing = false
        allocatedSize = writtenSize
        offsetIndex.stored(offsetIndex.pending.count)
        timeIndex.stored(timeIndex.pending.count)
        storedAbortedTransactions = abortedTransactions.count
        if isSealed { closeFiles() } else { closeIndexes() }
    }
}
