import MartletBugInjection
import MartletBytes
import MartletFiles
import MartletRecords

/// Writes the segment that replaces a group of others, in files with `.cleaned` names.
struct CleanedSegment: ~Copyable {
    private(set) var segment: Segment
    private(set) var hasRecords = false
    private let location: LogLocation
    private let indexInterval: Int
    private let file: any File
    private let bufferSize: Int
    private var buffer: ByteWriter
    private var unsynced = 0

    /// The file is synced after so many bytes: in small steps, so that a producer's sync never waits for all of it.
    private static var syncInterval: Int { Threshold.compactionSync.isSmall ? 1_024 : 8 << 20 }

    init(
        baseOffset: Int64, timesOf original: Segment, _ location: LogLocation, indexInterval: Int, bufferSize: Int
    ) throws(FileError) {
        segment = Segment(baseOffset: baseOffset, createdAt: original.createdAt)
        segment.lastModified = original.lastModified
        self.location = location
        self.indexInterval = indexInterval
        self.bufferSize = bufferSize
        buffer = ByteWriter(capacity: bufferSize)
        file = try location.fileSystem.open(location.path(baseOffset, .log, LogFiles.cleanedSuffix), .replace)
    }

    /// Appends a whole batch, which has `header`.
    mutating func append(_ batch: UnsafeRawBufferPointer, _ header: RecordBatchHeader) throws(CompactionError) {
        guard segment.size + Int64(batch.count) <= Int64(Int32.max) else {
            throw .outgrown(segment: segment.baseOffset)
        }
        if header.recordCount > 0 { hasRecords = true }
        segment.offsetChecksums.add(header, at: segment.size)
        segment.add(header, at: segment.size, indexInterval: indexInterval)
        do {
            if buffer.count + batch.count > bufferSize { try flush() }
            if batch.count >= bufferSize { try write(batch) } else { buffer.write(batch) }
        } catch {
            throw .file(error)
        }
    }

    /// Appends a batch that has no records.
    mutating func append(_ header: RecordBatchHeader) throws(CompactionError) {
        try withUnsafeTemporaryAllocation(byteCount: RecordBatchHeader.size, alignment: 8) {
            (bytes) throws(CompactionError) in
            header.store(in: bytes)
            try append(UnsafeRawBufferPointer(bytes), header)
        }
    }

    mutating func keep(_ transaction: AbortedTransaction) { segment.abortedTransactions.append(transaction) }

    private mutating func flush() throws(FileError) {
        guard buffer.count > 0 else { return }
        try file.writeAll([buffer.withUnsafeBytes { $0 }], at: segment.writtenSize)
        countWritten(buffer.count)
        buffer.truncate(to: 0)
        if unsynced >= CleanedSegment.syncInterval {
            try file.sync()
            unsynced = 0
        }
    }

    private mutating func write(_ batch: UnsafeRawBufferPointer) throws(FileError) {
        try file.writeAll([batch], at: segment.writtenSize)
        countWritten(batch.count)
    }

    private mutating func countWritten(_ count: Int) {
        segment.writtenSize += Int64(count)
        unsynced += count
    }

    /// Completes and syncs the files. Their names are not durable yet.
    ///
    /// - Parameter nextOffset: where the segment behind it begins.
    consuming func finish(nextOffset: Int64, replacing replaced: [Int64]) throws(FileError) -> SegmentReplacement {
        try flush()
        segment.addTimeIndexEntry()
        if !PlantedBug.cleanedSegmentNotSynced.isOn { try file.sync() }
        for write in segment.indexWrites(location) {
            let cleaned = IndexWrite(
                path: write.path + LogFiles.cleanedSuffix, position: write.position, bytes: write.bytes)
            let index = try location.fileSystem.open(cleaned.path, .replace)
            try cleaned.perform(on: index)
            try index.sync()
            if write.path == location.path(segment.baseOffset, .offsetIndex) { segment.offsetIndexFile = index }
            if write.path == location.path(segment.baseOffset, .timeIndex) { segment.timeIndexFile = index }
        }
        segment.offsetIndex.stored(segment.offsetIndex.pending.count)
        segment.timeIndex.stored(segment.timeIndex.pending.count)
        segment.storedAbortedTransactions = segment.abortedTransactions.count
        segment.nextOffset = nextOffset
        segment.allocatedSize = segment.writtenSize
        segment.log = file
        segment.exists = true
        segment.isSealed = true
        segment.version = .compacted
        segment.isBeingNamed = true
        return SegmentReplacement(segment: segment, replaced: replaced, location: location)
    }
}
