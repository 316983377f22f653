import MartletBugInjection
import MartletClocks
import MartletFiles

/// Cutting a log that stays open, for a follower whose leader has other records, or none as old as its own.
extension Log {
    /// Whether nothing is staged, no write, sync or compaction is under way, and all logged writes are released: a
    /// truncation may begin.
    public var isIdle: Bool {
        staged.isEmpty && !isWriteInFlight && !syncState.isSyncInFlight && !isCompacting && !isTruncating
            && (!hasLoggedWrites
                || PlantedBug.truncationBeforeRelease.isOn && syncedOffset == writtenOffset
                    && !syncState.writeAhead.isReleaseInFlight)
    }

    /// Finds the place at which the log has to be cut so that no record from `offset` on remains.
    public func cut(before offset: Int64) -> LogQueryResult<LogCut> {
        beginQuery { (segments, mode) throws(ReadFailure) in try segments.cut(before: offset, mode) }
    }

    /// Cuts the log, which must be idle. Its offsets change at once, and the returned value then changes the files;
    /// `endTruncation` or `abandonTruncation` must follow. Until then nothing is appended or synced, and queries wait.
    ///
    /// - Parameter cut: must not lie before the log's local start: such a log has to be restarted.
    public func beginTruncation(at cut: LogCut, now: WallTime) -> LogTruncation {
        precondition(isIdle, "the files of a log are cut while nothing else uses them")
        precondition(cut.end >= localStartOffset, "a log does not end before its start")
        isTruncating = true
        generation += 1
        logEndOffset = cut.end
        lastRecord = RecordsEnd(logEndOffset: cut.end)
        syncState.truncate(to: cut.end)
        cleanedOffset = min(cleanedOffset, cut.end)
        epochs.truncate(from: cut.end)
        return LogTruncation(
            change: .cut(cut, of: segments, offsetChecksums: offsetChecksumFile), location: location,
            configuration: configuration, recoveryPoint: recoveryPoint, logStartOffset: localStartOffset, now: now)
    }

    /// Removes everything from the log, which then begins and ends at `offset`; otherwise as `beginTruncation`.
    ///
    /// - Parameter summary: that of the records before `offset`, if they stay a part of the log because the bucket has
    ///   them. Without it they count as deleted.
    public func beginRestart(at offset: Int64, after summary: LogSummary? = nil, now: WallTime) -> LogTruncation {
        precondition(isIdle, "the files of a log are removed while nothing else uses them")
        precondition(offset >= 0, "offsets begin at 0")
        let restart = LogRestart(offset: offset, summary: summary, location: location)
        // What this replica has deleted may have been other records than those that the bucket has at these offsets:
        //
        // 1. A leader deletes the records before offset 2000, and dies. The bucket ends at 1000.
        // 2. After an unclean election, other records get the offsets from 1000 on.
        // 3. The first leader returns, restarts at the end of the tier, and is elected. It must not delete them.
        deletedOffset = summary == nil ? offset : 0
        reset(to: RecoveredLog(after: restart, configuration, now: now))
        cleanedOffset = 0
        isTruncating = true
        return LogTruncation(
            change: .restart(restart), location: location, configuration: configuration,
            recoveryPoint: offset, logStartOffset: offset, now: now)
    }

    /// The files match the log's state again, and it accepts writes.
    public func endTruncation(_ recovered: RecoveredLog) {
        precondition(isTruncating, "no truncation is under way")
        isTruncating = false
        if !isRetired { reset(to: recovered) }
    }

    /// The files could not be changed, or are not needed any more: the log takes no more writes. What lies before the
    /// cut can still be read.
    public func abandonTruncation() {
        precondition(isTruncating, "no truncation is under way")
        isTruncating = false
        fence(FileError("truncate", directory, code: 2))
    }

    private func reset(to recovered: RecoveredLog) {
        precondition(
            staged.isEmpty && !syncState.isSyncInFlight, "nothing is appended or synced while a log is truncated")
        generation += 1
        localStartOffset = recovered.logStartOffset
        logEndOffset = recovered.logEndOffset
        syncState = SyncState(recovered)
        segments = recovered.segments
        producers = recovered.producers
        epochs = recovered.epochs
        snapshots = SnapshotSchedule(recovered)
        lastRecord = RecordsEnd(logEndOffset: recovered.logEndOffset)
        hasGaps = recovered.hasGaps
        upgradeOffset = recovered.upgradeOffset
        undecidedOffsets = recovered.undecidedOffsets
        lostSummaryEnd = recovered.lostSummaryEnd
        updateLogStart()
    }
}
