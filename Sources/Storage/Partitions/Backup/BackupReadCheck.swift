import MartletBytes
import MartletLogStorage
import MartletRecords

/// Compares the batches of an upload with what their log knows. A read trusts the bytes that the log has written or verified
/// earlier, and no checksum covers a batch's offset and leader epoch. Without this check:
///
/// 1. The leader's disk changes the epoch of a batch, and a round uploads it.
/// 2. An intact replica is elected, and finds that its log differs from the bucket.
/// 3. It gives up its own records, including those that the bucket does not have yet.
///
/// Likewise, a full copy would take a lost segment for the work of compaction, and replace the last copy of its records.
struct BackupReadCheck: Sendable {
    /// The first batch may begin before these offsets.
    private let wanted: Range<Int64>
    /// The offset that the batches have to reach, unless the log may have gaps.
    private let plannedEnd: Int64
    private let mayHaveGaps: Bool
    private let epochStarts: [(epoch: LeaderEpoch, startOffset: Int64)]

    init(of reads: [LogRead], wanted: Range<Int64>, in log: Log) {
        self.wanted = wanted
        plannedEnd = reads.last?.nextOffset ?? wanted.lowerBound
        mayHaveGaps = log.isCompacted
        epochStarts = log.leaderEpochStarts(before: log.logEndOffset, limit: .max)
    }

    /// Returns the offset from which on the batches are damaged or missing; nil if they are intact.
    func findDamage(in memory: UnsafeRawBufferPointer) -> Int64? {
        var expectedOffset = wanted.lowerBound
        var batches = RecordBatches(memory)
        while batches.remaining > 0 {
            guard let batch = try? batches.next(), batch.isChecksumValid, fits(batch.header, at: expectedOffset) else {
                return expectedOffset
            }
            expectedOffset = batch.header.nextOffset
        }
        return mayHaveGaps || expectedOffset >= plannedEnd ? nil : expectedOffset
    }

    private func fits(_ header: RecordBatchHeader, at offset: Int64) -> Bool {
        let isFirst = offset == wanted.lowerBound
        guard header.nextOffset > offset, header.nextOffset <= wanted.upperBound else { return false }
        guard isFirst || header.baseOffset >= offset else { return false }
        guard mayHaveGaps || header.baseOffset <= offset else { return false }
        let epoch = LeaderEpoch(header.partitionLeaderEpoch)
        let known = epochStarts.last { $0.startOffset <= header.lastOffset }
        return epoch == .unknown || epoch == known?.epoch ?? epoch
    }
}
