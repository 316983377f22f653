import MartletRecords

/// Enough of a batch to tell whether another cluster still has its records, although compaction may have thinned either side.
public struct BatchFingerprint: Sendable, Equatable {
    /// How many bytes a batch may unpack to.
    public static let maximumUnpackedBytes = 256 << 20

    let offsets: ClosedRange<Int64>
    /// A checksum of each record's time, key and value, by its offset.
    private var records: [Int64: UInt32] = [:]

    /// nil if the batch cannot be read.
    public init?(_ batch: RecordBatchView, scratch: CodecScratch) {
        let header = batch.header
        guard batch.isChecksumValid, header.baseOffset <= header.lastOffset, let codec = header.attributes.compression
        else { return nil }
        offsets = header.baseOffset...header.lastOffset
        guard header.recordCount > 0 else { return }
        do {
            let bytes = try scratch.decompress(batch.storedRecords, codec, limit: BatchFingerprint.maximumUnpackedBytes)
            var iterator = RecordIterator(bytes, count: header.recordCount)
            while let record = try iterator.next() {
                let start = withUnsafeBytes(of: header.timestamp(of: record), CRC32C.of)
                records[header.offset(of: record)] = [record.key, record.value].compactMap { $0 }.reduce(
                    start, CRC32C.extending)
            }
        } catch {
            return nil
        }
    }

    /// Whether both can be what is left of the same batch.
    func agrees(with other: BatchFingerprint) -> Bool {
        offsets.upperBound >= other.offsets.upperBound && other.records.allSatisfy { records[$0] ?? $1 == $1 }
    }
}
