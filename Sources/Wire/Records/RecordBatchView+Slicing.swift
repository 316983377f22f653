import MartletBytes

extension RecordBatchView {
    /// Returns this batch with only some of its records, as compaction would leave it, but without compression.
    ///
    /// - Parameters:
    ///   - offsets: the records to keep, in ascending order.
    ///   - records: the batch's records, decompressed.
    /// - Returns: nil if the records are malformed, or none is kept.
    public func slice(keeping offsets: [Range<Int64>], of records: UnsafeRawBufferPointer) -> Buffer? {
        var sliced = header
        sliced.attributes = header.attributes.with(.none)
        sliced.recordCount = 0
        var writer = ByteWriter()
        writer.skipBatchHeader()
        var wanted = offsets[...]
        var iterator = RecordIterator(records, count: header.recordCount)
        var recordStart = 0
        do {
            while !wanted.isEmpty, let record = try iterator.next() {
                let offset = header.offset(of: record)
                let recordEnd = records.count - iterator.remainingBytes
                wanted = wanted.drop { $0.upperBound <= offset }
                if wanted.first?.contains(offset) == true {
                    writer.write(UnsafeRawBufferPointer(rebasing: records[recordStart..<recordEnd]))
                    sliced.recordCount += 1
                }
                recordStart = recordEnd
            }
        } catch {
            return nil
        }
        guard sliced.recordCount > 0 else { return nil }
        writer.completeBatch(sliced)
        return writer.finish()
    }
}
