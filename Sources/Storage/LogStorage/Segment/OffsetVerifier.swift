import MartletRecords

/// Compares consecutive batches of a segment with its `OffsetChecksums`.
struct OffsetVerifier {
    private let checksums: OffsetChecksums
    private var expectedOffset: Int64
    /// The checksum that covers `batches`.
    private var block: OffsetChecksum?
    private var batches: [OffsetChecksum.Batch] = []
    /// For each of `batches`, where the one before it ends.
    private var expectedOffsets: [Int64] = []

    /// - Parameter expectedOffset: the lowest offset that the first batch may have.
    init(checksums: OffsetChecksums, expectedOffset: Int64) {
        self.checksums = checksums
        self.expectedOffset = expectedOffset
    }

    /// At the last batch of a block, throws `damaged` for the one whose offset has changed.
    mutating func add(_ header: RecordBatchHeader, at position: Int64) throws(ReadFailure) {
        guard !checksums.isEmpty else { return }
        defer { expectedOffset = header.nextOffset }
        if block?.positions.contains(position) != true {
            block = checksums.block(containing: position)
            batches.removeAll(keepingCapacity: true)
            expectedOffsets.removeAll(keepingCapacity: true)
        }
        guard let block else { return }
        let batch = OffsetChecksum.Batch(header, at: position)
        batches.append(batch)
        expectedOffsets.append(expectedOffset)
        guard batch.positions.upperBound == block.positions.upperBound else { return }
        guard let moved = block.findMoved(among: batches) else { return }
        throw .damaged(
            position: batches[moved.index].positions.lowerBound,
            expectedOffset: min(expectedOffsets[moved.index], moved.originalOffset))
    }
}
