import MartletBrokerCore
import MartletBytes
import MartletRecords
import MartletRuntime

/// Finds the offsets of a batch at which compaction has left records. A small batch is decompressed on the shard, and a large one
/// on a worker thread.
final class GapFinder {
    enum Outcome: Sendable {
        /// The runs of offsets that have records, in ascending order.
        case records(at: [Range<Int64>])
        /// The batch is damaged or malformed, which its client has to find out.
        case unreadable
        /// The batch is larger than the limit. After `find`, the partition's records change when the outcome is known.
        case tooLarge
    }

    /// Compaction only removes records, so these two numbers name a batch as it is now.
    private struct BatchID: Equatable {
        let baseOffset: Int64
        let recordCount: Int32
    }

    private static let maximumBytesOnWorker = 256 << 20

    private(set) var isSearching = false
    private var lastLargeBatch: (id: BatchID, outcome: Outcome)?

    /// Examines a batch, or begins to do so on a worker thread.
    ///
    /// - Parameters:
    ///   - limit: the most bytes that the shard may decompress.
    ///   - workBudget: is lowered by the bytes that the shard has gone through.
    func find(
        in batch: RecordBatchView, of partition: SharePartition, scratch: CodecScratch, limit: Int,
        workBudget: inout Int
    ) -> Outcome {
        let id = BatchID(baseOffset: batch.header.baseOffset, recordCount: batch.header.recordCount)
        if let lastLargeBatch, lastLargeBatch.id == id { return lastLargeBatch.outcome }
        let (outcome, byteCount) = Self.examine(batch, scratch: scratch, limit: limit)
        workBudget -= byteCount
        if case .tooLarge = outcome, !isSearching { search(Array(batch.bytes), id: id, for: partition) }
        return outcome
    }

    private func search(_ bytes: [UInt8], id: BatchID, for partition: SharePartition) {
        isSearching = true
        let job = { @Sendable () -> Outcome in
            bytes.withUnsafeBytes { bytes in
                var batches = RecordBatches(bytes)
                guard let batch = try? batches.next() else { return .unreadable }
                let (outcome, _) = Self.examine(batch, scratch: CodecScratch(), limit: Self.maximumBytesOnWorker)
                if case .tooLarge = outcome { return .unreadable }
                return outcome
            }
        }
        partition.environment.loop.run(on: partition.environment.writer.pool, job: job) { [self] outcome in
            isSearching = false
            lastLargeBatch = (id, outcome)
            partition.recordsDidChange()
        }
    }

    private static func examine(_ batch: RecordBatchView, scratch: CodecScratch, limit: Int)
        -> (outcome: Outcome, byteCount: Int)
    {
        guard batch.isChecksumValid, let codec = batch.header.attributes.compression else { return (.unreadable, 0) }
        do throws(CodecError) {
            let bytes = try scratch.decompress(batch.storedRecords, codec, limit: limit)
            let runs = try? offsetsOfRecords(in: bytes, header: batch.header)
            return (runs.map { .records(at: $0) } ?? .unreadable, bytes.count)
        } catch .tooLarge {
            return (.tooLarge, limit)
        } catch {
            return (.unreadable, limit)
        }
    }

    /// Returns nil if the records are not in order.
    private static func offsetsOfRecords(in bytes: UnsafeRawBufferPointer, header: RecordBatchHeader) throws
        -> [Range<Int64>]?
    {
        var records = RecordIterator(bytes, count: header.recordCount)
        var runs: [Range<Int64>] = []
        while let record = try records.next() {
            let offset = header.offset(of: record)
            let previousEnd = runs.last?.upperBound ?? header.baseOffset
            guard previousEnd <= offset, offset < header.nextOffset else { return nil }
            if let last = runs.last, last.upperBound == offset {
                runs[runs.count - 1] = last.lowerBound..<offset + 1
            } else {
                runs.append(offset..<offset + 1)
            }
        }
        return runs
    }
}
