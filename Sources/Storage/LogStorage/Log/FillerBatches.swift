public import MartletBytes
import MartletRecords

/// Batches that take the place of lost ones: markers, and empty batches that span the remaining offsets. Readers pass over
/// them, and the log has no gap that would count as damage.
public struct FillerBatches {
    public private(set) var bytes: [UInt8] = []
    /// The offset after the last batch.
    public private(set) var endOffset: Int64
    private let leaderEpoch: LeaderEpoch

    public init(at offset: Int64, leaderEpoch: LeaderEpoch) {
        endOffset = offset
        self.leaderEpoch = leaderEpoch
    }

    /// Adds a control batch, which takes one offset.
    public mutating func add(marker: Buffer) {
        var placed = marker.withUnsafeBytes { Array($0) }
        placed.withUnsafeMutableBytes { memory in
            guard var batch = try? StorableBatch(memory) else { preconditionFailure("a new batch is whole") }
            batch.assign(baseOffset: endOffset, partitionLeaderEpoch: leaderEpoch.rawValue)
        }
        bytes += placed
        endOffset += 1
    }

    /// Adds empty batches until `endOffset` has reached `offset`.
    public mutating func advance(to offset: Int64) {
        while endOffset < offset {
            var header = RecordBatchHeader(emptyAt: endOffset, leaderEpoch: leaderEpoch.rawValue)
            header.lastOffsetDelta = Int32(clamping: offset - endOffset) - 1
            var batch = [UInt8](repeating: 0, count: RecordBatchHeader.size)
            batch.withUnsafeMutableBytes { header.emptied.store(in: $0) }
            bytes += batch
            endOffset = header.nextOffset
        }
    }
}
