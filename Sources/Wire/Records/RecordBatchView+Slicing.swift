import Bytes

extension RecordBatchView {
    /// This batch with only the records at these offsets, as compaction would leave it. nil if it is compressed or malformed, or has none.
    public func slice(_ offsets: Range<Int64>) -> Buffer? {
        guard header.attributes.compression == Compression.none else { return nil }
        var (records, sliced, kept) = (RecordIterator(uncompressed: self), header, 0..<0)
        sliced.recordCount = 0
        do {
            while let record = try records.next(), header.offset(of: record) < offsets.upperBound {
                let (end, isKept) = (
                    storedRecords.count - records.remainingBytes, header.offset(of: record) >= offsets.lowerBound
                )
                kept = (isKept ? kept.lowerBound : end)..<end
                if isKept { sliced.recordCount += 1 }
            }
        } catch {
            return nil
        }
        guard sliced.recordCount > 0 else { return nil }
        var writer = ByteWriter(capacity: RecordBatchHeader.size + kept.count)
        writer.skipBatchHeader()
        writer.write(UnsafeRawBufferPointer(rebasing: storedRecords[kept]))
        writer.completeBatch(sliced)
        return writer.finish()
    }
}
