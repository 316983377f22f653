import MartletClocks
import MartletFiles
import MartletRecords

/// What a backup reads of a log in one step.
public enum BackupReadOutcome: Sendable {
    /// Whole batches in their order, from one or more segments. There are none if no batch lies in the wanted range.
    case batches([LogRead])
    /// The segment with the first offset is gone.
    case deleted
    /// The first offset is lost to damage on the disk, as are the others of this range.
    case corrupt(Range<Int64>)
}

/// Whole batches that were read for an upload.
public struct BackupBatches: Sendable {
    public let bytes: [UInt8]
    /// Whether one of their records has no timestamp.
    public let lacksTimestamps: Bool

    /// It may decompress the batches, so it is for a worker thread.
    ///
    /// - Parameter hasVerifiedTimestamps: the result of `Log.hasVerifiedTimestamps`, which saves that work.
    public init(_ bytes: [UInt8], hasVerifiedTimestamps: Bool) {
        self.bytes = bytes
        lacksTimestamps = !hasVerifiedTimestamps && bytes.withUnsafeBytes(Self.lacksTimestamps)
    }

    private static func lacksTimestamps(in memory: UnsafeRawBufferPointer) -> Bool {
        let scratch = CodecScratch()
        var batches = RecordBatches(memory)
        while let batch = try? batches.next() {
            if batch.lacksTimestamp(using: scratch) { return true }
        }
        return false
    }
}

extension Log {
    /// Plans a read of the batches in a range. Unlike `read`, it goes on over the ends of segments, and also finds
    /// records before the log's start as long as their segment exists (see `retainedOffset`).
    ///
    /// - Parameter maximumBytes: the most that is returned, unless the first batch alone is larger.
    public func readForBackup(_ offsets: Range<Int64>, maximumBytes: Int) -> LogQueryResult<BackupReadOutcome> {
        let end = min(offsets.upperBound, writtenOffset)
        return beginQuery(readOffset: offsets.lowerBound) { [epochs] (segments, mode) throws(ReadFailure) in
            var reads: [LogRead] = []
            var offset = offsets.lowerBound
            var budget = maximumBytes
            while offset < end, budget > 0 {
                let request = ReadRequest(
                    offset: offset, maximumBytes: budget, upTo: end, atLeastOneBatch: reads.isEmpty, epochs: epochs)
                switch try segments.read(request, mode) {
                case .bytes(let read):
                    // The range may have thousands of segments. All but the first are copied, which is work for the pool.
                    if !reads.isEmpty, mode == .cached { throw .needsDisk }
                    reads.append(reads.isEmpty ? read : try read.copied(mode))
                    offset = read.nextOffset
                    budget -= read.count
                case .offsetOutOfRange: return .deleted
                case .corrupt(let lost) where reads.isEmpty: return .corrupt(lost)
                case .corrupt, .empty: return .batches(reads)
                }
            }
            return .batches(reads)
        }
    }

    /// The end of the segments that were rolled before a time.
    public func endOfSegments(rolledBefore time: WallTime) -> Int64 {
        // A segment is rolled when its successor is created.
        let successors = segments.segments.dropFirst().prefix { $0.createdAt < time }
        return successors.last?.baseOffset ?? firstSegmentOffset
    }
}

extension [LogRead] {
    /// Reads the batches into one array. Blocks.
    ///
    /// - Returns: nil if a file has become shorter since the reads were planned.
    /// - Throws: if a file cannot be read.
    public func loadBytes() throws(FileError) -> [UInt8]? {
        var bytes = [UInt8](repeating: 0, count: map(\.count).reduce(0, +))
        var position = 0
        for read in self {
            let positions = position..<(position + read.count)
            let result = bytes.withUnsafeMutableBytes { memory in
                Result { () throws(FileError) in
                    try read.segment.file.read(into: .init(rebasing: memory[positions]), at: read.position)
                }
            }
            guard try result.get() == read.count else { return nil }
            position = positions.upperBound
        }
        return bytes
    }
}
