import MartletBugInjection
import MartletClocks
import MartletFiles
import MartletRecords

/// A log file and its indexes, as far as they are kept in memory. The last segment of a log is its active one.
struct Segment: Sendable {
    /// Which version of its records the file has.
    enum Version {
        case original
        case compacted
        /// The file is older than a compaction, so all of it counts as damaged. See `CompactedSegments`.
        case outdated
    }

    /// The least space that a file takes on common file systems, in bytes.
    static let blockSize: Int64 = 4 << 10

    let baseOffset: Int64
    /// The offset after the last batch, staged ones included.
    var nextOffset: Int64
    /// Bytes of all batches, staged ones included.
    var size: Int64 = 0
    /// Bytes of `size` that are in the file, or in the log's `WriteBuffer`.
    var writtenSize: Int64 = 0
    /// Space that was requested on the disk.
    var allocatedSize: Int64 = 0
    /// The part of `allocatedSize` that is known to be granted.
    var reservedSize: Int64 = 0
    /// The rolling age of a segment without timestamps counts from here.
    var createdAt: WallTime
    /// The time of the last append, in milliseconds since 1970. Recovery takes the file's time of modification.
    var lastModified: Int64
    /// The timestamp of the first batch.
    var firstTimestamp: Int64?
    /// The largest timestamp and the last offset of the first batch that has it; -1 where there is none.
    var maxTimestamp: Int64 = -1
    var maxTimestampOffset: Int64 = -1
    /// False while `maxTimestamp` and its offset come from the time index and were not compared with the batches.
    var isNewestTimeConfirmed = true
    /// The base offset of the first batch that is known to lack a timestamp, or that is too damaged to tell.
    var firstOffsetWithoutTimestamp: Int64?
    /// Each record below this offset is known to have a timestamp.
    var verifiedTimestampsEnd: Int64
    var bytesSinceIndexEntry = 0

    var offsetIndex = OffsetIndex()
    var timeIndex = TimeIndex()
    /// Sorted by the offset of the marker.
    var abortedTransactions: [AbortedTransaction] = []
    var storedAbortedTransactions = 0

    var version = Version.original
    var verified = VerifiedBlocks()
    /// Those of the written batches.
    var offsetChecksums: OffsetChecksums
    var damage: [DamagedRange] = []

    /// Whether nothing is appended any more: another segment follows, and that roll cannot be reverted. While the first
    /// write to the next segment is only staged this is false, because the segment becomes the active one again if that
    /// write fails.
    var isSealed = false
    /// Whether the file exists under its name.
    var exists = false
    /// Whether recovery found that its index files do not fit and has to rebuild them.
    var hasBadIndexes = false
    /// Whether bytes were written that no sync covers.
    var isDirty = false
    /// Whether the segment was rolled, and the next sync has to complete its indexes and cut off the space that it
    /// reserved.
    var needsSealing = false
    /// Whether the segment was made by compaction and its files are being renamed: they stay open, since their path may
    /// change at any moment.
    var isBeingNamed = false
    var log: (any File)?
    var offsetIndexFile: (any File)?
    var timeIndexFile: (any File)?

    init(baseOffset: Int64, createdAt: WallTime) {
        self.baseOffset = baseOffset
        nextOffset = baseOffset
        verifiedTimestampsEnd = baseOffset
        offsetChecksums = OffsetChecksums(nextOffset: baseOffset)
        self.createdAt = createdAt
        lastModified = createdAt.timestamp
    }

    var isEmpty: Bool { size == 0 }

    /// Whether one read gets all batches, and there is nothing to put into an index file.
    var isSmall: Bool {
        size <= Segment.blockSize && offsetIndex.count == 0 && timeIndex.count == 0 && abortedTransactions.isEmpty
    }

    /// The offset at which the segment's last batch ends at the latest. Until recovery has read the last segment, only
    /// the size of offsets in an index limits it.
    var offsetLimit: Int64 { isSealed || nextOffset > baseOffset ? min(nextOffset, reach) : reach }

    /// The first offset that the indexes cannot express, as theirs have 32 bits. A new segment begins there.
    var reach: Int64 {
        let (end, overflow) = baseOffset.addingReportingOverflow(Int64(UInt32.max) + 1)
        return overflow ? .max : end
    }

    /// The time by which retention judges the segment: that of its newest batch. A batch without a timestamp counts as
    /// written at `lastModified`. Until the segment has been searched, it may have such a batch.
    var retentionTimestamp: Int64 {
        let hasAllTimestamps = maxTimestamp >= 0 && hasVerifiedTimestamps(below: nextOffset)
        return hasAllTimestamps ? maxTimestamp : max(maxTimestamp, lastModified)
    }

    func relative(_ offset: Int64) -> UInt32? { UInt32(exactly: offset - baseOffset) }
}

// MARK: - Taking in batches

extension Segment {
    /// Adds a batch that is about to be written.
    @inline(__always)
    mutating func stage(_ batch: StorableBatch, indexInterval: Int, now: WallTime) {
        let hasAllTimestamps = batch.hasVerifiedTimestamps || batch.header.hasAllTimestamps
        if hasAllTimestamps, verifiedTimestampsEnd == nextOffset { verifiedTimestampsEnd = batch.header.nextOffset }
        lastModified = now.timestamp
        add(batch.header, at: size, indexInterval: indexInterval)
    }

    /// Adds a batch that begins at `position`, which is the end of all batches before it.
    mutating func add(_ header: RecordBatchHeader, at position: Int64, indexInterval: Int) {
        // A batch emptied by compaction still has the timestamp of its removed records in its header.
        if header.recordCount > 0 { trackTimestamp(header.maxTimestamp, at: header.lastOffset) }
        if bytesSinceIndexEntry > indexInterval, let relativeOffset = relative(header.lastOffset),
            let position = UInt32(exactly: position)
        {
            offsetIndex.append(OffsetIndexEntry(relativeOffset: relativeOffset, position: position))
            addTimeIndexEntry()
            bytesSinceIndexEntry = 0
        }
        bytesSinceIndexEntry += header.totalSize
        nextOffset = header.nextOffset
        size = position + Int64(header.totalSize)
    }

    private mutating func trackTimestamp(_ timestamp: Int64, at offset: Int64) {
        if firstTimestamp == nil { firstTimestamp = timestamp }
        guard timestamp > maxTimestamp else { return }
        maxTimestamp = timestamp
        maxTimestampOffset = offset
    }

    /// Adds a time index entry for the largest timestamp so far, if that is above the last entry's.
    mutating func addTimeIndexEntry() {
        guard maxTimestamp >= 0, maxTimestamp > timeIndex.last?.timestamp ?? -1,
            let relativeOffset = relative(maxTimestampOffset)
        else { return }
        timeIndex.append(TimeIndexEntry(timestamp: maxTimestamp, relativeOffset: relativeOffset))
    }

    /// The state that adding batches changes, for `revert`.
    struct Tail {
        fileprivate var nextOffset: Int64
        fileprivate var size: Int64
        fileprivate var firstTimestamp: Int64?
        fileprivate var maxTimestamp: Int64
        fileprivate var maxTimestampOffset: Int64
        fileprivate var bytesSinceIndexEntry: Int
        fileprivate var offsetIndex: OffsetIndex.Mark
        fileprivate var timeIndex: TimeIndex.Mark
        fileprivate var abortedCount: Int
    }

    var tail: Tail {
        Tail(
            nextOffset: nextOffset, size: size, firstTimestamp: firstTimestamp, maxTimestamp: maxTimestamp,
            maxTimestampOffset: maxTimestampOffset, bytesSinceIndexEntry: bytesSinceIndexEntry,
            offsetIndex: offsetIndex.mark, timeIndex: timeIndex.mark, abortedCount: abortedTransactions.count)
    }

    mutating func revert(to tail: Tail) {
        nextOffset = tail.nextOffset
        verifiedTimestampsEnd = min(verifiedTimestampsEnd, nextOffset)
        size = tail.size
        firstTimestamp = tail.firstTimestamp
        maxTimestamp = tail.maxTimestamp
        maxTimestampOffset = tail.maxTimestampOffset
        bytesSinceIndexEntry = tail.bytesSinceIndexEntry
        offsetIndex.revert(to: tail.offsetIndex)
        timeIndex.revert(to: tail.timeIndex)
        abortedTransactions.removeLast(abortedTransactions.count - tail.abortedCount)
    }
}

// MARK: - Files

extension Segment {
    /// The number of open files.
    var openFiles: Int { (log == nil ? 0 : 1) + (offsetIndexFile == nil ? 0 : 1) + (timeIndexFile == nil ? 0 : 1) }

    mutating func closeFiles() {
        if isBeingNamed { return }
        log = nil
        closeIndexes()
    }

    mutating func closeIndexes() {
        if isBeingNamed { return }
        offsetIndexFile = nil
        timeIndexFile = nil
    }

    /// The segment's file for a write. It is opened if it is closed.
    mutating func openFile(_ location: LogLocation) throws(FileError) -> any File {
        if let log { return log }
        let file = try location.openForWriting(segment: baseOffset)
        log = file
        return file
    }

    /// As `openFile`, for a read.
    mutating func openLog(_ location: LogLocation) throws(ReadFailure) -> any File {
        if let log { return log }
        let file = try location.open(baseOffset, .log, .readWrite)
        log = file
        return file
    }

    mutating func openOffsetIndex(_ location: LogLocation) throws(ReadFailure) -> any File {
        if let offsetIndexFile { return offsetIndexFile }
        let file = try location.open(baseOffset, .offsetIndex, .readWrite)
        offsetIndexFile = file
        return file
    }

    mutating func openTimeIndex(_ location: LogLocation) throws(ReadFailure) -> any File {
        if let timeIndexFile { return timeIndexFile }
        let file = try location.open(baseOffset, .timeIndex, .readWrite)
        timeIndexFile = file
        return file
    }
}

/// Where a log's files are.
struct LogLocation: Sendable {
    let directory: String
    let fileSystem: any FileSystem

    func path(_ offset: Int64, _ kind: LogFiles.Kind) -> String { LogFiles.path(directory, offset, kind) }

    /// The path of a file that has a temporary suffix behind its name.
    func path(_ offset: Int64, _ kind: LogFiles.Kind, _ suffix: String) -> String { path(offset, kind) + suffix }

    /// The error for a directory that cannot be read: EIO.
    var unreadable: FileError { FileError("read", directory, code: 5) }

    /// Creates the file again if it was lost, so that its earlier batches become a damaged range. An error would fail the whole
    /// log directory until the next start.
    func openForWriting(segment offset: Int64) throws(FileError) -> any File {
        let path = path(offset, .log)
        do {
            // A mode that may create the file waits for a frozen file system, and shards open buffered segments to read them.
            return try fileSystem.open(path, .readWrite)
        } catch {
            guard error.isMissing, !PlantedBug.compactionOvertakesRoll.isOn else { throw error }
            return try fileSystem.open(path, .readWriteCreate)
        }
    }

    func open(_ offset: Int64, _ kind: LogFiles.Kind, _ mode: OpenMode) throws(ReadFailure) -> any File {
        do {
            return try fileSystem.open(path(offset, kind), mode)
        } catch {
            throw .file(error)
        }
    }
}
