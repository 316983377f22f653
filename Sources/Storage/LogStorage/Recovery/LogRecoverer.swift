import MartletBugInjection
import MartletBytes
import MartletClocks
import MartletFiles
import MartletRecords

/// What the log directory's checkpoint says about the start of one log.
struct CheckpointedStart {
    /// nil if the checkpoint has no line for this log.
    var offset: Int64?
    /// False if the checkpoint is missing or cannot be read.
    var isKnown: Bool
}

/// One run of recovery over a partition's directory.
///
/// 1. Remove the files of interrupted operations, and complete replacements.
/// 2. Open the segments. Of an index only its length and its last entry are used so far. Check that they reach from the
///    stored start to each other.
/// 3. Read the newest producer snapshot that is not behind the recovery point.
/// 4. Read the headers of all batches behind the snapshot, which gives the producers, the leader epochs and the indexes
///    of these segments. Behind the recovery point each checksum is compared, and the log is cut at the first bad
///    batch.
/// 5. Write the indexes and small files, and sync them.
struct LogRecoverer {
    let location: LogLocation
    let configuration: LogConfiguration
    let now: WallTime
    var events: [LogEvent] = []

    var segments: [Segment] = []
    var producers = ProducerState()
    var epochs = LeaderEpochCache()
    var snapshotOffsets: [Int64] = []
    /// All batches that end before this offset are part of `producers` and `epochs`.
    var replayedTo: Int64 = 0
    /// The content of the leader epochs' file. Its first offset was the log's start when it was written.
    var storedEpochs = LeaderEpochCache()
    /// The highest offset at which a batch behind a gap can end. Only compaction makes gaps, and it stays below the
    /// recovery point. But a follower can replicate gaps above it, so after a crash a log with gaps has no limit.
    var gapLimit: Int64 = .max
    /// The base offset of the first segment whose derived files cannot be believed. Batches are read again from there.
    var rebuildFrom = Int64.max
    /// The markers that the directory had at the beginning, lowest first.
    var rebuildMarkers: [Int64] = []
    var startMarkers: [StartMarker] = []
    var startMarker: StartMarker { startMarkers.last ?? .zero }
    /// See `Log.undecidedOffsets`.
    var undecidedOffsets: [Range<Int64>] = []
    /// See `Log.lostSummaryEnd`.
    var lostSummaryEnd: Int64 = 0
    /// The checksums of the transaction indexes at the last stop.
    var transactionChecksums = TransactionChecksums()
    /// The transaction indexes of the segments before this index are complete.
    var transactionsStoredBefore = 0
    /// The base offset of the first segment that was walked over.
    var replayedFrom = Int64.max
    /// Everything below this offset was durable.
    var recoveryPoint: Int64 = 0
    var isClean = false
    var checkedBytes: Int64 = 0
    var hasChanged = false
    /// Whether the log was emptied to begin anew, as its last process had intended.
    var isRestarted = false
    var hasGaps = false
    var upgradeOffset: Int64 = 0
    /// Where the last of the `CompactedSegments` ends.
    var listedEnd: Int64 = 0
    var storedOffsetChecksums = OffsetChecksumFile(of: [])
    /// The last batch that was walked over.
    var lastBatch: OffsetChecksum.Batch?

    /// Whether the last stop was a clean one, so that the recovery point is the log's end.
    let wasCleanShutdown: Bool
    /// Whether the caller syncs the file system afterwards: see `LogRecovery.sync`.
    let defersSync: Bool
    var deferredSync = RecoveredLog.DeferredSync.none
    /// Whether the last segment is one that has had no reason for index files yet.
    var isLastSegmentUnindexed = false
    /// Whether a file has found no space: see `RecoveryRemainder`.
    var isDiskFull = false
    var unwrittenSnapshots: [WaitingSnapshot] = []

    init(
        location: LogLocation, configuration: LogConfiguration, now: WallTime, wasCleanShutdown: Bool, defersSync: Bool,
        events: [LogEvent] = []
    ) {
        self.defersSync = defersSync
        self.location = location
        self.configuration = configuration
        self.now = now
        self.wasCleanShutdown = wasCleanShutdown
        self.events = events
    }

    mutating func run(
        isClean: Bool, recoveryPoint known: Int64?, recoveryEpoch: LeaderEpoch?, start checkpointed: CheckpointedStart
    ) throws(ReadFailure) -> RecoveredLog {
        self.isClean = isClean
        while try !readAll(recoveryPoint: known, recoveryEpoch: recoveryEpoch, start: checkpointed) { beginAgain() }
        try sealDamagedEnd()
        var end = segments[segments.count - 1].nextOffset
        if end < recoveryPoint {
            // The log was stopped cleanly, and yet its end is missing.
            if isClean { throw .badIndex }
            events.append(.endsBeforeRecoveryPoint(end: end, recoveryPoint: recoveryPoint))
        }
        let logStart = try isRestarted ? end : logStart(checkpointed, end: end, recoveryPoint: known)
        if end < logStart {
            events.append(.endsBeforeStart(end: end, start: logStart))
            try beginAnew(at: logStart)
            end = logStart
        } else if logStart == checkpointed.offset || logStart == startMarker.localStartOffset {
            try dropSegments(before: logStart)
        }
        try store(end: end, logStart: logStart)
        try recoverOffsetChecksums()
        try disk { () throws(FileError) in try storeMarkers(logStart: logStart) }
        if end < listedEnd {
            try disk { () throws(FileError) in try CompactedSegments.forget(end..<listedEnd, in: location) }
        }
        events.removeAll { event in
            guard case .damaged(let offsets, _) = event else { return false }
            return !offsets.isEmpty && offsets.upperBound <= logStart
        }
        events.append(.recovered(start: logStart, end: end, checkedBytes: checkedBytes))
        return RecoveredLog(
            configuration: configuration, logStartOffset: logStart, logEndOffset: end, syncedOffset: end,
            events: events, deletedOffset: startMarker.deletedOffset, undecidedOffsets: undecidedOffsets,
            lostSummaryEnd: lostSummaryEnd,
            segments: SegmentSet(location: location, segments: segments), producers: producers, epochs: epochs,
            snapshotOffsets: snapshotOffsets, hasGaps: hasGaps, upgradeOffset: upgradeOffset,
            deferredSync: deferredSync,
            remainder: remainder(end: end))
    }

    /// Returns false if it removed files that were leftovers: everything has to be read again without them.
    private mutating func readAll(
        recoveryPoint known: Int64?, recoveryEpoch: LeaderEpoch?, start: CheckpointedStart
    ) throws(ReadFailure) -> Bool {
        let inventory = try recoverRestarts(try cleanUp(), recoveryPoint: known)
        hasGaps = inventory.hasGaps
        upgradeOffset = inventory.upgradeOffset
        startMarkers = inventory.startMarkers
        rebuildMarkers = inventory.rebuilds
        try openSegments(inventory, start: max(start.offset ?? 0, startMarker.localStartOffset), recoveryPoint: known)
        let expected = expectedStart(start, recoveryPoint: known, inventory)
        try dropEmptySegments(keepingFileAt: expected)
        sealAllButLastSegment()
        let hasEpochs = try loadEpochs(recoveryEpoch: recoveryEpoch)
        let firstFile = segments[0].baseOffset
        if let expected { try addMissingSegment(at: expected) }
        // Without a checkpoint nothing counts as durable, not even segments that have a successor. But a missing first segment
        // was durable if the snapshot after it was written.
        let lowest = inventory.snapshots.contains(firstFile) ? firstFile : segments[0].baseOffset
        recoveryPoint = max(known ?? durableOffsetWithoutCheckpoint(inventory), lowest)
        if known != nil { try removeDurableMarkers(inventory) }
        // Only a log with gaps has offset checksums, so they stand in for a marker that was lost.
        let mayHaveGaps = hasGaps || inventory.hasOffsetChecksums
        if let known, wasCleanShutdown || !mayHaveGaps { gapLimit = known }
        if !hasEpochs { try rebuildEpochs() }
        if inventory.hasCompactedSegments { try checkCompactedSegments() }
        if inventory.hasOffsetChecksums {
            storedOffsetChecksums = try disk { () throws(FileError) in try OffsetChecksumFile(in: location) }
        }
        try findIncompleteSegment(inventory)
        let hasSnapshot = try loadSnapshot(inventory)
        if !hasSnapshot || !hasEpochs || inventory.isSummaryLost { try markSummaryLost() }
        epochs = storedEpochs
        epochs.truncate(from: replayedTo)
        guard try replay() else { return false }
        guard replayedTo > segments[segments.count - 1].nextOffset else { return true }
        // The log has lost its end, so the snapshot knows of batches that may be appended again.
        try remove(snapshot: replayedTo)
        return false
    }

    /// The offset up to which a clean stop, the last or an earlier one, has synced the log.
    private func durableOffsetWithoutCheckpoint(_ inventory: LogInventory) -> Int64 {
        let marked = inventory.durableOffsets.last ?? 0
        // A full disk may have prevented the marker.
        return wasCleanShutdown ? max(marked, inventory.highestNamedOffset) : marked
    }

    /// A checkpoint has replaced them. They would be too high after a truncation.
    private func removeDurableMarkers(_ inventory: LogInventory) throws(ReadFailure) {
        for offset in inventory.durableOffsets {
            try disk { () throws(FileError) in try location.removeMarker(LogFiles.durableName(offset)) }
        }
    }

    /// Starts over with only the events kept. Without the removed segments, damage may reach less far, or the log may
    /// end earlier.
    private mutating func beginAgain() {
        var next = LogRecoverer(
            location: location, configuration: configuration, now: now, wasCleanShutdown: wasCleanShutdown,
            defersSync: defersSync,
            events: events.filter { if case .damaged = $0 { false } else { true } })
        next.isClean = isClean
        next.hasChanged = true
        self = next
    }

    /// The log's start. A checkpointed start behind the log's end is believed only if the recovery point says that the
    /// log once reached it.
    private mutating func logStart(_ checkpointed: CheckpointedStart, end: Int64, recoveryPoint: Int64?)
        throws(ReadFailure) -> Int64
    {
        let reached = max(end, recoveryPoint ?? 0)
        let firstOffset = max(segments[0].baseOffset, min(startMarker.localStartOffset, reached))
        if let start = checkpointed.offset, start <= reached { return max(start, firstOffset) }
        var start = firstOffset
        if let epochStart = storedEpochs.entries.first?.startOffset, epochStart > firstOffset, epochStart <= end,
            checkpointed.offset != nil || !checkpointed.isKnown, try hasDeletedBatch(before: epochStart)
        {
            start = epochStart
        }
        if let wrong = checkpointed.offset {
            events.append(.startNotBelieved(checkpointed: wrong, end: end, start: start))
        } else if start > firstOffset {
            events.append(.startTakenFromEpochs(start: start))
        }
        return start
    }

    /// Whether the first leader epoch begins at `offset` because earlier records were deleted. Epochs that were replicated or
    /// rebuilt begin with the first batch that compaction or damage has left, however far before it the log starts.
    private mutating func hasDeletedBatch(before offset: Int64) throws(ReadFailure) -> Bool {
        guard configuration.cleanupPolicy.contains(.delete) else { return false }
        guard let first = segments.firstIndex(where: { !$0.isEmpty }), let header = try firstHeader(first) else {
            return false
        }
        return header.baseOffset < offset
    }
}

// MARK: - The directory

extension LogRecoverer {
    private mutating func cleanUp() throws(ReadFailure) -> LogInventory {
        let inventory = try recoverReplacements()
        if inventory.leftovers.isEmpty { return inventory }
        for name in inventory.leftovers {
            try disk { () throws(FileError) in try location.fileSystem.removeIfPresent("\(location.directory)/\(name)")
            }
            if !name.hasSuffix(LogFiles.deletedSuffix) { events.append(.leftoverRemoved(name: name)) }
        }
        hasChanged = true
        return try LogInventory(location)
    }

    func remove(segment base: Int64) throws(ReadFailure) {
        try disk { () throws(FileError) in try location.fileSystem.removeIfPresent(location.path(base, .log)) }
        try removeIndexes(ofSegment: base)
    }

    func removeIndexes(ofSegment base: Int64) throws(ReadFailure) {
        for kind in LogFiles.Kind.indexes {
            try disk { () throws(FileError) in try location.fileSystem.removeIfPresent(location.path(base, kind)) }
        }
    }

    private mutating func openSegments(
        _ inventory: LogInventory, start: Int64, recoveryPoint: Int64?
    ) throws(ReadFailure) {
        snapshotOffsets = inventory.snapshots
        try loadTransactionChecksums()
        for base in inventory.segments { segments.append(try openSegment(base, inventory)) }
        if segments.isEmpty {
            let isReached = start <= recoveryPoint ?? 0
            segments = [Segment(baseOffset: isReached ? start : 0, createdAt: now)]
        }
    }

    /// Drops the empty segments in front of others, which a reverted roll or a power loss has left.
    ///
    /// - Parameter start: where the log is expected to begin. After a crash, only the name of the first file may tell it.
    private mutating func dropEmptySegments(keepingFileAt start: Int64?) throws(ReadFailure) {
        for index in segments.indices.dropLast().reversed() where segments[index].isEmpty {
            let dropped = segments.remove(at: index)
            if index == 0, dropped.baseOffset == start {
                try removeIndexes(ofSegment: dropped.baseOffset)
            } else {
                try remove(segment: dropped.baseOffset)
            }
            hasChanged = true
        }
    }

    private mutating func sealAllButLastSegment() {
        for index in segments.indices.dropLast() {
            segments[index].isSealed = true
            segments[index].nextOffset = segments[index + 1].baseOffset
        }
    }

    /// Repeats a deletion that a power loss has undone in part. Each removal is durable before the next one, since a
    /// hole would be taken for the end of the log. The snapshots of the producers are made durable first.
    private mutating func dropSegments(before start: Int64) throws(ReadFailure) {
        guard segments.count > 1, segments[1].baseOffset <= start else { return }
        // Retention deletes the segments then. It can make space for the snapshot.
        guard unwrittenSnapshots.isEmpty else { return }
        try disk { () throws(FileError) in try location.fileSystem.syncDirectory(location.directory) }
        while segments.count > 1, segments[1].baseOffset <= start {
            try remove(segment: segments[0].baseOffset)
            try disk { () throws(FileError) in try location.fileSystem.syncDirectory(location.directory) }
            segments.removeFirst()
            hasChanged = true
        }
    }

    private mutating func openSegment(_ base: Int64, _ inventory: LogInventory) throws(ReadFailure) -> Segment {
        var segment = Segment(baseOffset: base, createdAt: now)
        segment.exists = true
        let status = try disk { () throws(FileError) in try location.fileSystem.status(location.path(base, .log)) }
        if let status {
            segment.size = status.size
            segment.createdAt = WallTime(timestamp: status.modified)
            segment.lastModified = status.modified
        }
        segment.writtenSize = segment.size
        segment.allocatedSize = segment.size
        segment.verified.end = segment.size
        if inventory.offsetIndexes.contains(base), inventory.timeIndexes.contains(base) {
            do {
                try openIndexes(of: &segment)
            } catch .badIndex {
                segment.hasBadIndexes = true
            }
        } else if base == inventory.segments.last, mayLackIndexFiles(segment, inventory) {
            isLastSegmentUnindexed = true
        } else {
            segment.hasBadIndexes = !segment.isEmpty
        }
        try openTransactionIndex(of: &segment, isThere: inventory.transactionIndexes.contains(base))
        return segment
    }

    /// The index files of the active segment are created with their first entries, which wait in memory for a while. A
    /// clean stop writes them, unless the segment is small.
    private func mayLackIndexFiles(_ segment: Segment, _ inventory: LogInventory) -> Bool {
        let base = segment.baseOffset
        if inventory.offsetIndexes.contains(base) || inventory.timeIndexes.contains(base) { return false }
        return !isClean || segment.isSmall
    }

    private func openIndexes(of segment: inout Segment) throws(ReadFailure) {
        let offsetFile = try segment.openOffsetIndex(location)
        let timeFile = try segment.openTimeIndex(location)
        defer { segment.closeFiles() }
        segment.offsetIndex = try SparseIndex(reading: offsetFile)
        segment.timeIndex = try SparseIndex(reading: timeFile)
        segment.isNewestTimeConfirmed = segment.isEmpty
        if let last = segment.offsetIndex.last, Int64(last.position) >= segment.size { throw .badIndex }
        if let last = segment.timeIndex.last {
            segment.maxTimestamp = last.timestamp
            segment.maxTimestampOffset = segment.baseOffset + Int64(last.relativeOffset)
            if !isClean { try checkNewestTime(last, of: &segment) }
        }
    }

    /// Compares the last entry of the time index, on which retention and look-ups by time rely, with its batch. Damage
    /// to that batch is handled elsewhere.
    private func checkNewestTime(_ entry: TimeIndexEntry, of segment: inout Segment) throws(ReadFailure) {
        do {
            try segment.check(entry, location, .blocking)
        } catch .damaged {
            return
        }
    }

    /// Runs a call to the disk, and turns its error into a `ReadFailure`.
    func disk<Result>(_ body: () throws(FileError) -> Result) throws(ReadFailure) -> Result {
        do {
            return try body()
        } catch {
            throw .file(error)
        }
    }
}

extension SparseIndex {
    /// Reads the length and the last entry of an index file.
    fileprivate init(reading file: any File) throws(ReadFailure) {
        let size: Int64
        do {
            size = try file.size()
        } catch {
            throw .file(error)
        }
        guard size % Int64(Entry.size) == 0 else { throw .badIndex }
        let count = Int(size) / Entry.size
        let last = count == 0 ? nil : try SparseIndex().entries(in: (count - 1)..<count, of: file, .blocking).first
        self.init(storedCount: count, last: last)
    }
}

// MARK: - Producers and epochs

extension LogRecoverer {
    /// Returns whether there was one that can be used.
    private mutating func loadSnapshot(_ inventory: LogInventory) throws(ReadFailure) -> Bool {
        replayedTo = segments[0].baseOffset
        // After an earlier snapshot, batches are missing. A transaction that ended among them would stay open for ever.
        let snapshots = inventory.snapshots.filter { $0 >= replayedTo }
        for offset in snapshots.reversed() where (offset <= recoveryPoint || isClean) && offset <= rebuildFrom {
            let bytes = try disk { () throws(FileError) in
                try location.fileSystem.readAll(location.path(offset, .snapshot))
            }
            if let snapshot = (bytes ?? []).withUnsafeBytes({ ProducerSnapshot.decode($0) }) {
                if let marker = snapshot.lastAbortMarker, checksumsLack(abortMarker: marker) {
                    try rebuild(from: segments[0].baseOffset)
                    continue
                }
                let state = snapshot.producers
                // In front of a lost index, compaction may have removed the marker of a transaction that was open here.
                if rebuildFrom < .max, offset > replayedTo, !state.openTransactions.isEmpty { continue }
                producers = state
                replayedTo = offset
                return true
            }
            try remove(snapshot: offset)
            events.append(.leftoverRemoved(name: LogFiles.name(offset, .snapshot)))
        }
        return false
    }

    mutating func remove(snapshot offset: Int64) throws(ReadFailure) {
        try disk { () throws(FileError) in try location.fileSystem.removeIfPresent(location.path(offset, .snapshot)) }
        snapshotOffsets.removeAll { $0 == offset }
    }

    /// Reads the leader epochs' file. Returns false if it is missing, damaged or outdated.
    ///
    /// No checksum covers the epoch of a batch, so the batches cannot show that the file is an older version of itself. The
    /// checkpoint of the log directory can. Without it:
    ///
    /// 1. The write that adds epoch 2 to the file is lost, and the batches of epoch 2 count as corrupt.
    /// 2. The replica leads, and tells its followers that epoch 2 has no records. They truncate theirs.
    private mutating func loadEpochs(recoveryEpoch: LeaderEpoch?) throws(ReadFailure) -> Bool {
        let bytes = try disk { () throws(FileError) in try location.fileSystem.readAll(location.leaderEpochsPath) }
        guard let bytes, let stored = LeaderEpochCache.decode(bytes) else { return false }
        if let recoveryEpoch, stored.lacks(recoveryEpoch), !PlantedBug.outdatedEpochsBelieved.isOn { return false }
        storedEpochs = stored
        return true
    }

    private mutating func rebuildEpochs() throws(ReadFailure) {
        let firstOffset = segments[0].baseOffset
        let hasDurableBatches = max(recoveryPoint, snapshotOffsets.last ?? 0) > firstOffset
        guard hasDurableBatches else { return }
        try rebuild(from: firstOffset)
        events.append(.fileRebuilt(name: LogFiles.leaderEpochCheckpoint))
    }
}
