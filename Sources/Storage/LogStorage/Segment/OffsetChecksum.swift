import MartletBytes
import MartletRecords

/// Protects the base offsets of the batches that begin in one block of a compacted segment (`VerifiedBlocks`).
///
/// A batch's own checksum leaves out its base offset, and beside a gap its neighbours do not confirm that either:
///
/// 1. Compaction leaves batches at the offsets 3, 9 and 10. A group has committed offset 9.
/// 2. A flipped bit turns 9 into 8. The group goes on at 10, and has skipped a record.
struct OffsetChecksum: Sendable, Equatable {
    /// The sum of the base offsets, which tells by how much one has changed.
    var offsetSum: Int64 = 0
    /// The sum of the batches' hashes, which tells whose offset has changed.
    var hashSum: Int64 = 0

    static func block(at position: Int64) -> Int { Int(position / VerifiedBlocks.blockSize) }

    mutating func add(_ header: RecordBatchHeader) {
        offsetSum &+= header.baseOffset
        hashSum &+= Self.hash(of: header, at: header.baseOffset)
    }

    /// The base offset that one of the batches must have had, if that alone explains the difference from `stored`.
    func originalOffset(of header: RecordBatchHeader, accordingTo stored: OffsetChecksum) -> Int64? {
        let original = header.baseOffset &+ stored.offsetSum &- offsetSum
        let others = hashSum &- Self.hash(of: header, at: header.baseOffset)
        return others &+ Self.hash(of: header, at: original) == stored.hashSum ? original : nil
    }

    /// The hash is stored, so it must never change.
    private static func hash(of header: RecordBatchHeader, at offset: Int64) -> Int64 {
        var mixer = SeededGenerator(seed: UInt64(bitPattern: offset) ^ (UInt64(header.checksum) << 32))
        return Int64(bitPattern: mixer.next())
    }
}

/// Compares consecutive batches of a segment with its `offsetChecksums`.
///
/// It reports only a difference that one changed offset explains. So neither outdated checksums nor a block that is
/// read in part make an intact batch damaged.
struct OffsetVerifier {
    private struct Batch {
        let header: RecordBatchHeader
        let position: Int64
        /// Where the batch before it ends.
        let expectedOffset: Int64
    }

    private let checksums: [OffsetChecksum]
    private let segmentSize: Int64
    private var expectedOffset: Int64
    /// The batches of the current block.
    private var batches: [Batch] = []

    /// - Parameter expectedOffset: the lowest offset that the first batch may have.
    init(of segment: Segment, expectedOffset: Int64) {
        checksums = segment.offsetChecksums
        segmentSize = segment.writtenSize
        self.expectedOffset = expectedOffset
    }

    /// At the last batch of a block, throws `damaged` for the one whose offset has changed.
    mutating func add(_ header: RecordBatchHeader, at position: Int64) throws(ReadFailure) {
        let block = OffsetChecksum.block(at: position)
        guard block < checksums.count else { return }
        batches.append(Batch(header: header, position: position, expectedOffset: expectedOffset))
        expectedOffset = header.nextOffset
        let end = position + Int64(header.totalSize)
        guard end == segmentSize || OffsetChecksum.block(at: end) > block else { return }
        try compare(with: checksums[block])
        batches.removeAll(keepingCapacity: true)
    }

    private func compare(with stored: OffsetChecksum) throws(ReadFailure) {
        var found = OffsetChecksum()
        for batch in batches { found.add(batch.header) }
        guard found != stored else { return }
        for batch in batches {
            guard let original = found.originalOffset(of: batch.header, accordingTo: stored) else { continue }
            throw .damaged(position: batch.position, expectedOffset: min(batch.expectedOffset, original))
        }
    }
}
