import BugInjection
import Bytes
import Metadata
import Records

/// Verified batches of a log, on their way into the bucket.
struct ExtentContent {
    /// The most bytes of an extent or a pack, unless one batch is larger. One request uploads them, from memory.
    static var largest: Int { Threshold.backupExtent.isSmall ? 2 << 10 : 16 << 20 }
    /// An extent of fewer bytes is not worth a request of its own.
    static var smallLimit: Int { largest / 2 }

    let bytes: [UInt8]
    let offsets: Range<Int64>
    let lastEpoch: LeaderEpoch
    /// Whether any offset of the range has no record.
    let hasGaps: Bool

    /// Returns nil if there are no batches.
    ///
    /// - Parameter wanted: the offsets that were read. The first batch may begin before them.
    /// - Throws: if a batch is corrupt or out of place. It must not become a part of the backup.
    init?(_ bytes: [UInt8], wanted: Range<Int64>) throws(RemoteError) {
        guard !bytes.isEmpty else { return nil }
        var end = wanted.lowerBound
        var lastEpoch = LeaderEpoch.unknown
        var hasGaps = false
        let isIntact = bytes.withUnsafeBytes { memory in
            var batches = RecordBatches(memory)
            while batches.remaining > 0 {
                guard let batch = try? batches.next(), batch.isChecksumValid else { return false }
                let header = batch.header
                guard header.nextOffset > end, header.nextOffset <= wanted.upperBound else { return false }
                let isWhole = Int64(header.recordCount) == header.nextOffset &- header.baseOffset
                if header.baseOffset > end || !isWhole { hasGaps = true }
                end = header.nextOffset
                lastEpoch = LeaderEpoch(header.partitionLeaderEpoch)
            }
            return true
        }
        guard isIntact else { throw .other("its records from offset \(end) on are corrupt") }
        self.bytes = bytes
        self.lastEpoch = lastEpoch
        self.hasGaps = hasGaps
        offsets = wanted.lowerBound..<end
    }

    func entry(_ kind: ManifestEntry.Kind, at location: ObjectRange) -> ManifestEntry {
        ManifestEntry(
            kind: kind, offsets: offsets, lastEpoch: lastEpoch, hasGaps: hasGaps, size: Int64(bytes.count),
            location: location)
    }
}

extension LeaderLogs {
    /// Reads the first extent of a range; nil if the range has no batches.
    func readExtent(
        of partition: LedPartition, offsets: Range<Int64>, completion: @escaping RemoteCompletion<ExtentContent?>
    ) {
        read(partition, offsets: offsets, maximumBytes: ExtentContent.largest) { result in
            completion(
                result.flatMap { bytes in
                    Result { () throws(RemoteError) in try ExtentContent(bytes, wanted: offsets) }
                })
        }
    }
}
