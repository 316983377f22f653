import MartletBytes
import MartletFiles
import MartletRecords

/// Rebuilds a segment, with the batches of another replica in place of one damaged range. For the blocking pool.
///
/// The new file has a temporary name, which recovery removes, until `Log.beginReplacement` has it take the place of the
/// old one. So the log never has less than before, wherever a crash interrupts this.
public struct SegmentRepair: Sendable {
    private let location: LogLocation
    let baseOffset: Int64
    private let damage: DamagedRange
    private let epochs: LeaderEpochCache
    /// Whether the other replica may have compacted records away.
    private let mayHaveGaps: Bool
    /// `Log.generation` at the beginning. With another one the positions say nothing any more.
    let generation: UInt64
    /// Bytes of the old file at the beginning. The log may append to it meanwhile.
    private let knownSize: Int64
    /// Where the next batch goes in the new file.
    private var position: Int64
    /// The offset from which batches are needed.
    public private(set) var nextOffset: Int64

    /// For the first damage of a log that concerns records; nil if none is known.
    public init?(_ log: Log) {
        guard let offsets = log.corruptOffsets.first else { return nil }
        let segment = log.segments.segments[log.segments.index(containing: offsets.lowerBound)]
        guard let damage = segment.damage.first(where: { $0.offsets.overlaps(offsets) }) else { return nil }
        // The file does not have the damaged batches' neighbours yet.
        guard damage.positions.upperBound <= log.storedSize(of: segment) else { return nil }
        self.damage = damage
        location = log.location
        epochs = log.epochs
        generation = log.generation
        mayHaveGaps = log.isCompacted
        baseOffset = segment.baseOffset
        knownSize = log.storedSize(of: segment)
        position = damage.positions.lowerBound
        nextOffset = offsets.lowerBound
    }

    /// The offsets that cannot be read.
    public var offsets: Range<Int64> { damage.offsets }
    /// Whether the new file has all batches.
    public var isComplete: Bool { nextOffset >= offsets.upperBound }

    private var path: String { location.path(baseOffset, .log, LogFiles.temporarySuffix) }

    /// Stores what another replica has returned for a fetch from `nextOffset`.
    ///
    /// - Returns: false if there is no batch, or one is damaged too, or has offsets or a leader epoch that this log
    ///   never had there.
    /// - Throws: if the repaired file cannot be written.
    public mutating func store(_ records: UnsafeRawBufferPointer) throws(FileError) -> Bool {
        let isFirst = position == damage.positions.lowerBound
        let file = try location.fileSystem.open(path, isFirst ? .replace : .readWrite)
        let fetchOffset = nextOffset
        var batches = RecordBatches(records)
        while !isComplete, let batch = try? batches.next() {
            let header = batch.header
            guard batch.isChecksumValid, header.baseOffset <= nextOffset || mayHaveGaps else { return false }
            if header.baseOffset >= offsets.upperBound {
                try closeGap(in: file)
            } else {
                guard fits(header) else { return false }
                try append(batch.bytes, header, to: file)
            }
        }
        if isComplete {
            try copy(0..<damage.positions.lowerBound, to: file, shift: 0)
            try copy(damage.positions.upperBound..<knownSize, to: file, shift: shift)
            try file.sync()
        }
        return nextOffset > fetchOffset
    }

    private func fits(_ header: RecordBatchHeader) -> Bool {
        // The log's start may lie inside the first batch.
        let lowest = position == damage.positions.lowerBound ? offsets.lowerBound : nextOffset
        return header.baseOffset >= lowest && (nextOffset..<offsets.upperBound).contains(header.lastOffset)
            && epochs.admits(LeaderEpoch(header.partitionLeaderEpoch), at: header.lastOffset)
    }

    /// Offsets that are missing at the end of a segment would be taken for damage again.
    private mutating func closeGap(in file: any File) throws(FileError) {
        let last = offsets.upperBound - 1
        let header = RecordBatchHeader(emptyAt: last, leaderEpoch: (epochs.epoch(at: last) ?? .unknown).rawValue)
        let batch = MutableBuffer(uninitializedCount: header.totalSize)
        header.store(in: batch.bytes)
        try append(UnsafeRawBufferPointer(batch.bytes), header, to: file)
    }

    private mutating func append(
        _ batch: UnsafeRawBufferPointer, _ header: RecordBatchHeader, to file: any File
    ) throws(FileError) {
        try file.writeAll([batch], at: position)
        position += Int64(batch.count)
        nextOffset = header.nextOffset
    }

    /// How much further on the batches behind the damage lie in the new file.
    private var shift: Int64 { position - damage.positions.upperBound }

    private func copy(_ positions: Range<Int64>, to file: any File, shift: Int64) throws(FileError) {
        let old = try location.fileSystem.open(location.path(baseOffset, .log), .read)
        guard try old.copy(positions, to: file, shift: shift) == positions.upperBound else { throw location.unreadable }
    }

    /// Gives the new file the segment's name. What was derived from the old file goes first, so that recovery rebuilds
    /// it.
    ///
    /// - Parameters:
    ///   - size: bytes of the old file now.
    ///   - snapshots: the offsets of the log's producer snapshots. Those behind the damage may lack its batches.
    func replace(size: Int64, snapshots: [Int64]) throws(FileError) {
        let file = try location.fileSystem.open(path, .readWrite)
        try copy(knownSize..<size, to: file, shift: shift)
        try file.sync()
        for offset in snapshots where offset > offsets.lowerBound {
            try location.fileSystem.removeIfPresent(location.path(offset, .snapshot))
        }
        for index in [LogFiles.Kind.offsetIndex, .timeIndex] {
            try location.fileSystem.removeIfPresent(location.path(baseOffset, index))
        }
        try location.fileSystem.syncDirectory(location.directory)
        try location.fileSystem.rename(path, to: location.path(baseOffset, .log))
    }

    /// Removes the new file. If that fails, the next recovery does it.
    public func abandon() { try? location.fileSystem.removeIfPresent(path) }
}
