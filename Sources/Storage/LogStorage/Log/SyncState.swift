import MartletBugInjection
import MartletClocks

/// How far a log is written and synced, what may be acknowledged, and when a sync is due. It does no I/O, and knows
/// nothing of segments.
///
/// `recoveryPoint` ≤ `syncedOffset` ≤ `durableOffset` ≤ `writtenOffset`. At most one sync is in flight.
@usableFromInline
struct SyncState {
    /// What the next sync has to make durable besides batches.
    struct DirtyFiles: Equatable {
        var directory = false
        var leaderEpochs = false
        /// Compaction changed transaction indexes since their checksums were written.
        var transactionChecksums = false
        /// The offset checksums cannot wait for the next producer snapshot. That alone makes a sync due.
        var offsetChecksums = false
        /// The log's start has moved since the leader epochs' file was written. That alone makes a sync due.
        var logStart = false
        /// A file with writes that were not synced was closed, or deleted by retention: see `LogSync.needsVolumeSync`.
        var closedFiles = false
    }

    @usableFromInline private(set) var writtenOffset: Int64
    /// Everything below is synced in its segment, or in the write-ahead log.
    @usableFromInline private(set) var durableOffset: Int64
    @usableFromInline private(set) var syncedOffset: Int64
    private(set) var recoveryPoint: Int64
    private(set) var isSyncInFlight = false
    /// Whether the last sync, or the recovery, has left files unwritten because the disk was full.
    private(set) var hasRemainder: Bool
    var dirty = DirtyFiles()
    var writeAhead = WriteAheadState()
    /// Whether the names of all segments were synced.
    var areNamesDurable = true
    /// When the oldest write that is not synced yet was completed.
    private var oldestUnsyncedWrite: WallTime?

    init(_ recovered: RecoveredLog) {
        writtenOffset = recovered.logEndOffset
        durableOffset = recovered.syncedOffset
        syncedOffset = recovered.syncedOffset
        recoveryPoint = recovered.remainder?.recoveryPoint ?? recovered.syncedOffset
        hasRemainder = recovered.remainder != nil
        dirty.leaderEpochs = hasRemainder
        checkOffsets()
    }

    /// Whether all written batches are synced in their segments, together with the small files about them.
    var isEverythingSynced: Bool { recoveryPoint == writtenOffset && dirty == DirtyFiles() }

    /// The end of the batches that are as durable as `flush.messages` demands.
    ///
    /// - Parameter bufferedOffset: the first offset that the kernel does not have, if there is one.
    func acknowledgeableOffset(flushMessages: Int64, bufferedOffset: Int64?) -> Int64 {
        if PlantedBug.acknowledgedBeforeSync.isOn { return writtenOffset }
        return flushMessages <= 1 ? durableOffset : max(durableOffset, bufferedOffset ?? writtenOffset)
    }

    /// Whether `flush.messages`, `flush.ms` or the write-ahead log demands a sync of all that is written.
    func isFlushDue(flushMessages: Int64, flushMs: Int64, now: WallTime) -> Bool {
        let unsynced = writtenOffset - writeAhead.loggedEnd(from: durableOffset)
        if unsynced >= max(flushMessages, 1) || writeAhead.syncTarget > syncedOffset { return true }
        guard let oldest = oldestUnsyncedWrite else { return false }
        // After the clock was set back, the age of the write is not known.
        let isOfUnknownAge = now < oldest && flushMs < .max
        return unsynced > 0 && (now - oldest >= .milliseconds(flushMs) || isOfUnknownAge)
    }

    // MARK: Writes

    /// - Parameter loggedBytes: the size of the write if the write-ahead log was given it.
    mutating func writeCompleted(upTo offset: Int64, loggedBytes: Int64?, now: WallTime) {
        precondition(offset >= writtenOffset, "only a truncation lowers the written offset")
        if let loggedBytes {
            writeAhead.logged(writtenOffset..<offset, bytes: loggedBytes)
        } else {
            writeAhead.needsDirectSync = false
        }
        writtenOffset = offset
        if PlantedBug.recoveryPointAheadOfSync.isOn { recoveryPoint = writtenOffset }
        if oldestUnsyncedWrite == nil { oldestUnsyncedWrite = now }
    }

    mutating func writeConfirmed(_ offsets: Range<Int64>) {
        writeAhead.confirmed(offsets)
        if offsets.contains(durableOffset) { durableOffset = offsets.upperBound }
        durableOffset = writeAhead.confirmedEnd(from: durableOffset)
        checkOffsets()
    }

    mutating func segmentCreated() {
        dirty.directory = true
        areNamesDurable = false
    }

    mutating func truncate(to offset: Int64) {
        precondition(!isSyncInFlight, "a sync in flight would report truncated offsets as durable")
        precondition(
            writeAhead.isEmpty || PlantedBug.truncationBeforeRelease.isOn, "a replay would bring truncated batches back"
        )
        writeAhead = WriteAheadState()
        writtenOffset = offset
        durableOffset = min(durableOffset, offset)
        syncedOffset = min(syncedOffset, offset)
        if !PlantedBug.truncationKeepsRecoveryPoint.isOn { recoveryPoint = min(recoveryPoint, offset) }
        checkOffsets()
    }

    // MARK: Syncs

    /// Returns the files that this sync has to cover. They count as clean from now on.
    ///
    /// - Parameter includingActive: whether the sync covers all that is written, and not only the sealed segments.
    mutating func beginSync(includingActive: Bool) -> DirtyFiles {
        precondition(!isSyncInFlight, "a log has at most one sync in flight")
        isSyncInFlight = true
        if includingActive {
            oldestUnsyncedWrite = nil
            writeAhead.syncBegan()
        }
        defer { dirty = DirtyFiles() }
        return dirty
    }

    /// - Parameter includedDirectory: whether the directory was dirty when the sync began.
    mutating func syncCompleted(upTo offset: Int64, includedDirectory: Bool, leaving remainder: SyncRemainder) {
        precondition(isSyncInFlight, "no sync is under way")
        isSyncInFlight = false
        syncedOffset = max(syncedOffset, offset)
        durableOffset = writeAhead.confirmedEnd(from: max(durableOffset, syncedOffset))
        hasRemainder = remainder != .none
        if !hasRemainder { recoveryPoint = syncedOffset }
        if remainder.hasLeaderEpochs { dirty.leaderEpochs = true }
        if includedDirectory { areNamesDurable = !dirty.directory }
        checkOffsets()
    }

    mutating func syncFailed() { isSyncInFlight = false }

    private func checkOffsets() {
        precondition(
            syncedOffset <= durableOffset && durableOffset <= writtenOffset, "nothing is durable that was not written")
        // A simulation has to find these planted bugs by the data that they lose.
        if PlantedBug.recoveryPointAheadOfSync.isOn || PlantedBug.truncationKeepsRecoveryPoint.isOn { return }
        precondition(recoveryPoint <= syncedOffset, "recovery skips only what is synced")
    }
}
