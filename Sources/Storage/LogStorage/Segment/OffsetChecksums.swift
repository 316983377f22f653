import MartletCollections
import MartletRecords

/// The `OffsetChecksum`s of a segment. They cover the batch before its first gap, and all later ones. The earlier batches
/// confirm each other's offsets, so nothing is computed or allocated for a segment without a gap.
struct OffsetChecksums: Sendable, Equatable {
    /// The position up to which the segment's batches have been added.
    var size: Int64
    /// The offset after these batches.
    var nextOffset: Int64
    /// The last of these batches, if it is known. A gap may yet follow it.
    var lastBatch: OffsetChecksum.Batch?
    private var completed: [OffsetChecksum]
    /// It is apart from the others, so that a write does not copy the array.
    private var current: OffsetChecksum?

    init(size: Int64 = 0, nextOffset: Int64, lastBatch: OffsetChecksum.Batch? = nil, blocks: [OffsetChecksum] = []) {
        self.size = size
        self.nextOffset = nextOffset
        self.lastBatch = lastBatch
        completed = blocks.dropLast()
        current = blocks.last
    }

    var isEmpty: Bool { current == nil }

    /// In the order of their positions.
    var blocks: [OffsetChecksum] { current.map { completed + [$0] } ?? [] }

    func block(containing position: Int64) -> OffsetChecksum? {
        guard let current else { return nil }
        let index = completed.partitionPoint { $0.positions.upperBound > position }
        let block = index < completed.count ? completed[index] : current
        return block.positions.contains(position) ? block : nil
    }

    @inline(__always)
    mutating func add(_ header: RecordBatchHeader, at position: Int64) {
        let batch = OffsetChecksum.Batch(header, at: position)
        if !isEmpty || header.baseOffset > nextOffset {
            if isEmpty, let lastBatch { cover(lastBatch) }
            cover(batch)
        }
        lastBatch = batch
        size = batch.positions.upperBound
        nextOffset = header.nextOffset
    }

    /// Includes a batch in the checksum of its block.
    mutating func cover(_ batch: OffsetChecksum.Batch) {
        if current?.isInSameBlock(as: batch) != true {
            if let current { completed.append(current) }
            current = OffsetChecksum(positions: batch.positions)
        }
        current?.add(batch)
    }
}
