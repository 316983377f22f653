import MartletBytes
public import MartletClocks
import MartletFiles

/// A change that makes a log's files right again. The log is recovered from them afterwards, and keeps its start and its end.
public enum LogRepair: Sendable {
    /// New segments replace a damaged range.
    case segments(SegmentRepair)
    /// A tiered log gets the bucket's summary of the records before `end`, because it has lost its own.
    case summary(LogSummary, end: Int64)
    /// The derived files are rebuilt from this offset on. Records whose files have gone become a damaged range.
    case rebuild(from: Int64)
}

extension Log {
    /// Whether a tiered log has lost what it knew of the records that are only in the bucket.
    public var needsSummary: Bool { logStartOffset < lostSummaryEnd }

    /// Begins to change the files of a log that is idle and synced; otherwise as `beginTruncation`.
    ///
    /// - Returns: nil if the repair does not fit the log, for example because records were removed since it began.
    public func beginRepair(_ repair: LogRepair, now: WallTime) -> LogTruncation? {
        precondition(isIdle, "the files of a log are replaced while nothing else uses them")
        precondition(syncedOffset == logEndOffset, "recovery would truncate the log at damage that is not synced")
        var repairedEpochs = epochs
        switch repair {
        case .segments(let new):
            guard new.generation == generation else { return nil }
            repairedEpochs = epochs.merging(new.fetchedEpochs)
            if new.isWidened { cleanedOffset = 0 }
        case .summary(let summary, let end):
            guard (firstSegmentOffset...logEndOffset).contains(end) else { return nil }
            guard epochs.admits(summary.epochs.latest?.epoch ?? .unknown, at: end - 1) else { return nil }
            repairedEpochs = epochs.merging(summary.epochs)
        case .rebuild: break
        }
        isTruncating = true
        generation += 1
        let files = RepairedFiles(
            repair: repair, segments: segments, epochs: repairedEpochs, offsetChecksums: offsetChecksumFile,
            start: startMarker)
        return LogTruncation(
            change: .repair(files), location: location, configuration: configuration, recoveryPoint: syncedOffset,
            logStartOffset: localStartOffset, now: now)
    }
}

/// The disk's part of a `LogRepair`. Both steps can be repeated after an error that passes.
struct RepairedFiles: Sendable {
    let repair: LogRepair
    /// The log as it is in memory, which the damage has not reached.
    let segments: SegmentSet
    let epochs: LeaderEpochCache
    let offsetChecksums: OffsetChecksumFile?
    let start: StartMarker

    private var location: LogLocation { segments.location }
    private var fileSystem: any FileSystem { location.fileSystem }

    /// Writes everything except for the segments' new names.
    func prepare() throws(FileError) {
        try keepEnd()
        try start.raise(in: location)
        try fileSystem.replace(location.leaderEpochsPath, with: epochs.encode(), sync: true)
        _ = try offsetChecksums?.storeUnlessDiskFull(in: location)
        switch repair {
        case .segments(let new):
            try new.catchUp(toSize: segments.segments[segments.index(containing: new.end.segment)].writtenSize)
            if new.isWidened { try location.createMarker(LogFiles.gapMarker) }
        case .summary(let summary, let end): try replaceSnapshots(by: summary, at: end)
        case .rebuild: break
        }
        try fileSystem.syncDirectory(location.directory)
    }

    /// Tells the recovery that follows what it has to do.
    func perform() throws(FileError) {
        switch repair {
        case .segments(let new):
            try discardDerivedFiles(from: new.swap.newSegments[0])
            try new.swap.announce(in: location)
        case .summary: break
        case .rebuild(let offset): try discardDerivedFiles(from: offset)
        }
    }

    /// The offsets whose old bytes are not kept.
    var replacedOffsets: Range<Int64> {
        if case .segments(let new) = repair { new.replacedOffsets } else { 0..<0 }
    }

    /// If the active segment has lost bytes, an empty one after it keeps the end of the log.
    private func keepEnd() throws(FileError) {
        let active = segments.active
        let size = try fileSystem.status(location.path(active.baseOffset, .log))?.size
        if let size, size >= active.writtenSize { return }
        _ = try fileSystem.open(location.path(active.nextOffset, .log), .readWriteCreate)
    }

    /// The snapshot at the first segment stays, because no batch can replace it.
    private func discardDerivedFiles(from offset: Int64) throws(FileError) {
        try removeSnapshots(after: max(offset, segments.segments[0].baseOffset))
        try location.requestRebuild(from: offset)
    }

    private func replaceSnapshots(by summary: LogSummary, at offset: Int64) throws(FileError) {
        try removeSnapshots(after: .min)
        try fileSystem.replace(
            location.path(offset, .snapshot), with: ProducerSnapshot.encode(summary.producers), sync: true)
        try fileSystem.syncDirectory(location.directory)
        try location.removeMarker(LogFiles.lostSummaryMarker)
    }

    private func removeSnapshots(after offset: Int64) throws(FileError) {
        let files = try fileSystem.list(location.directory).compactMap(LogFiles.parse)
        for file in files where file.kind == .snapshot && file.offset > offset {
            try fileSystem.removeIfPresent(location.path(file.offset, .snapshot))
        }
    }
}
