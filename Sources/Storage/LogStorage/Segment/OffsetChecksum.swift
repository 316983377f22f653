import MartletBytes
import MartletRecords

/// Protects the base offsets of consecutive batches that begin in one block of a segment (`VerifiedBlocks`).
///
/// A batch's own checksum leaves out its base offset, and beside a gap its neighbours do not confirm that either:
///
/// 1. Compaction leaves batches at the offsets 3, 9 and 10. A group has committed offset 9.
/// 2. A flipped bit turns 9 into 8. The group goes on at 10, and has skipped a record.
struct OffsetChecksum: Sendable, Equatable {
    /// What the checksum needs to know of a batch.
    struct Batch: Sendable, Equatable {
        let positions: Range<Int64>
        var baseOffset: Int64
        /// The checksum in its header.
        let checksum: UInt32

        /// The hash is stored, so it must never change.
        fileprivate var hash: Int64 {
            var mixer = SeededGenerator(seed: UInt64(bitPattern: baseOffset) ^ (UInt64(checksum) << 32))
            return Int64(bitPattern: mixer.next())
        }

        func isSameExceptForOffset(as other: Batch) -> Bool {
            positions == other.positions && checksum == other.checksum
        }
    }

    /// Where the batches are in the segment's file.
    private(set) var positions: Range<Int64>
    /// The sum of the base offsets, which tells by how much one has changed.
    private(set) var offsetSum: Int64 = 0
    /// The sum of the batches' hashes, which tells whose offset has changed.
    private(set) var hashSum: Int64 = 0

    func isInSameBlock(as batch: Batch) -> Bool {
        positions.lowerBound / VerifiedBlocks.blockSize == batch.positions.lowerBound / VerifiedBlocks.blockSize
    }

    mutating func add(_ batch: Batch) {
        positions = positions.lowerBound..<batch.positions.upperBound
        offsetSum &+= batch.baseOffset
        hashSum &+= batch.hash
    }

    /// Finds the batch whose offset has changed, if that alone explains why these batches have another checksum. So other
    /// damage, or a block that is read in part, makes no intact batch damaged.
    func findMoved(among batches: [Batch]) -> (index: Int, originalOffset: Int64)? {
        let shift = batches.reduce(offsetSum) { $0 &- $1.baseOffset }
        guard shift != 0 else { return nil }
        let hashDifference = batches.reduce(hashSum) { $0 &- $1.hash }
        for (index, batch) in batches.enumerated() {
            var original = batch
            original.baseOffset &+= shift
            if original.hash &- batch.hash == hashDifference { return (index, original.baseOffset) }
        }
        return nil
    }
}

extension OffsetChecksum.Batch {
    @inline(__always)
    init(_ header: RecordBatchHeader, at position: Int64) {
        positions = position..<(position + Int64(header.totalSize))
        baseOffset = header.baseOffset
        checksum = header.checksum
    }
}
