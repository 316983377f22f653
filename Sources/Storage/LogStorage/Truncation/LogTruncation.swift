import MartletClocks
import MartletFiles

/// The disk's part of `Log.beginTruncation`, `Log.beginRestart` and `Log.beginRepair`, for the blocking pool.
///
/// After `prepare` the log directory's checkpoints have to be stored durably with what the log says then. Only after
/// that may `perform` be called: it changes the files, and a checkpoint from before may have a recovery point that lies
/// past the log's new end. Both can be repeated after an error that passes.
///
/// A crash leaves the log as it was, as it was up to some later batch than the cut, or as it is to be.
public struct LogTruncation: Sendable {
    enum Change: Sendable {
        case cut(LogCut, of: SegmentSet, offsetChecksums: OffsetChecksumFile?)
        case restart(LogRestart)
        case repair(RepairedFiles)
    }

    let change: Change
    let location: LogLocation
    let configuration: LogConfiguration
    /// Everything below this offset is durable.
    let recoveryPoint: Int64
    let logStartOffset: Int64
    let now: WallTime
    /// Whether the batches that a cut or a restart removes are kept in files named `.cut`, which are never removed.
    public var keepsCutRecords = false

    /// Whether `prepare` has something to do.
    public var needsPreparation: Bool { if case .cut = change { false } else { true } }

    /// - Throws: if the marker of a restart, or the repaired segment, cannot be stored.
    public func prepare() throws(FileError) {
        switch change {
        case .cut: break
        case .restart(let restart): try restart.announce(keepsRecords: keepsCutRecords)
        case .repair(let files): try files.prepare()
        }
    }

    /// Changes the files. The result is durable, and is for `Log.endTruncation`.
    ///
    /// - Throws: if a file cannot be changed or synced, or the log cannot be recovered afterwards.
    public func perform() throws(FileError) -> RecoveredLog {
        switch change {
        case .cut(let cut, let segments, let offsetChecksums):
            do {
                try perform(cut, offsetChecksums: offsetChecksums)
            } catch .file(let error) {
                throw error
            } catch {
                throw location.unreadable
            }
            var recovered = try recover()
            recovered.keepDamage(of: segments, outside: cut.end..<Int64.max)
            return recovered
        case .repair(let files):
            try files.perform()
            var recovered = try recover()
            recovered.keepDamage(of: files.segments, outside: files.replacedOffsets)
            return recovered
        case .restart(let restart):
            try restart.perform()
            return RecoveredLog(after: restart, configuration, now: now)
        }
    }

    private func recover() throws(FileError) -> RecoveredLog {
        try LogRecovery.recover(
            directory: location.directory, fileSystem: location.fileSystem, configuration: configuration,
            wasCleanShutdown: false, recoveryPoint: recoveryPoint, logStartOffset: logStartOffset, now: now)
    }

    /// Removes the later segments, the newest first, so that a crash leaves no hole, and then the end of the last one.
    private func perform(_ cut: LogCut, offsetChecksums: OffsetChecksumFile?) throws(ReadFailure) {
        var recoverer = LogRecoverer(
            location: location, configuration: configuration, now: now, wasCleanShutdown: false, defersSync: false)
        let inventory = try recoverer.recoverReplacements()
        for snapshot in inventory.snapshots where snapshot > cut.end { try recoverer.remove(snapshot: snapshot) }
        for base in inventory.segments.reversed() where base > cut.segment {
            try keepsCutRecords ? recoverer.setAside(segment: base) : recoverer.remove(segment: base)
            try recoverer.disk { () throws(FileError) in try location.fileSystem.syncDirectory(location.directory) }
        }
        let file = try location.open(cut.segment, .log, .readWriteCreate)
        if var kept = offsetChecksums {
            kept.entries = kept.entries.filter { $0.key <= cut.segment }
            kept.entries[cut.segment] = kept.entries[cut.segment]?.truncated(at: cut, in: file)
            try recoverer.disk { () throws(FileError) in try kept.storeOrRemove(in: location) }
        }
        if keepsCutRecords {
            let size = try recoverer.disk(file.size)
            _ = try recoverer.keepCut(file, cut.position..<max(size, cut.position), cut.end)
        }
        try recoverer.disk { () throws(FileError) in
            try file.truncate(to: cut.position)
            try file.sync()
            try location.fileSystem.syncDirectory(location.directory)
        }
    }
}

extension RecoveredLog {
    /// Adds the damaged ranges that are still at their places after a change of the files. Recovery compares few checksums,
    /// and would not find them again.
    fileprivate mutating func keepDamage(of old: SegmentSet, outside changed: Range<Int64>) {
        for segment in old.segments {
            guard let index = segments.index(of: segment.baseOffset) else { continue }
            let size = segments.segments[index].writtenSize
            for range in segment.damage where !range.positions.isEmpty && !range.offsets.isEmpty {
                guard range.positions.upperBound <= size else { continue }
                let isBefore = range.offsets.upperBound <= changed.lowerBound
                let isAfter = range.offsets.lowerBound >= changed.upperBound
                let isUnmovedAfter = isAfter && size == segment.writtenSize
                if isBefore || isUnmovedAfter { segments.segments[index].recordUnlessKnown(range) }
            }
        }
    }

    /// A log without records on the disk.
    init(after restart: LogRestart, _ configuration: LogConfiguration, now: WallTime) {
        let offset = restart.offset
        let summary = restart.summary ?? LogSummary()
        let segments = SegmentSet(location: restart.location, segments: [Segment(baseOffset: offset, createdAt: now)])
        self.init(
            configuration: configuration, logStartOffset: offset, logEndOffset: offset, syncedOffset: offset,
            events: [], segments: segments, producers: summary.producers, epochs: summary.epochs,
            snapshotOffsets: restart.summary == nil ? [] : [offset])
    }
}
