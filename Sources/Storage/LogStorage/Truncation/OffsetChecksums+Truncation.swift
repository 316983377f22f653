import MartletFiles
import MartletRecords

extension OffsetChecksums {
    /// The checksums of the batches before a cut. The block of the cut is compared while the file still has all of it. Otherwise
    /// its new checksum would confirm an offset that the disk has changed.
    func truncated(at cut: LogCut, in file: any File) -> OffsetChecksums {
        let wholeBlocks = blocks.filter { $0.positions.upperBound < cut.position }
        var kept = OffsetChecksums(size: cut.position, nextOffset: cut.end, blocks: wholeBlocks)
        guard let block = block(containing: cut.position - 1) else { return kept }
        var batches = Self.batches(at: block.positions, in: file)
        if let moved = block.findMoved(among: batches) { batches[moved.index].baseOffset = moved.originalOffset }
        for batch in batches where batch.positions.upperBound <= cut.position {
            kept.cover(batch)
            kept.lastBatch = batch
        }
        return kept
    }

    /// It stops at damage or at a bad sector, neither of which may prevent the truncation.
    private static func batches(at positions: Range<Int64>, in file: any File) -> [OffsetChecksum.Batch] {
        var batches: [OffsetChecksum.Batch] = []
        var walker = BatchWalker(
            file, .blocking, from: positions.lowerBound, to: positions.upperBound, expectedOffset: 0)
        while let header = try? walker.next() { batches.append(OffsetChecksum.Batch(header, at: walker.batchPosition)) }
        return batches
    }
}
