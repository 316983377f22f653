import MartletFiles
import MartletRecords
import MartletSimulatedDisk

/// The batches that a replica has on the disk.
struct ReplicaLog {
    private var batches: [Int64: Batch] = [:]

    private struct Batch {
        let header: RecordBatchHeader
        let bytes: [UInt8]

        /// Each replica compacts at its own time. It may have only the header of a batch left. It also notes its own time for the
        /// expiry of the batch's tombstones, and may have removed them already.
        func agrees(with other: Batch) -> Bool {
            if bytes == other.bytes { return true }
            guard header.lastOffset == other.header.lastOffset,
                header.partitionLeaderEpoch == other.header.partitionLeaderEpoch
            else { return false }
            if header.recordCount == 0 || other.header.recordCount == 0 { return true }
            guard header.attributes.hasDeleteHorizon || other.header.attributes.hasDeleteHorizon,
                header.producerId == other.header.producerId, header.producerEpoch == other.header.producerEpoch,
                header.baseSequence == other.header.baseSequence,
                let own = try? records(), let others = try? other.records()
            else { return false }
            return Set(own.keys).union(others.keys).allSatisfy { offset in
                guard let left = own[offset], let right = others[offset] else {
                    return (own[offset] ?? others[offset])?.value == nil
                }
                return left == right
            }
        }

        /// By their offsets within the batch.
        private func records() throws -> [Int32: Record] {
            let scratch = CodecScratch()
            defer { extendLifetime(scratch) }
            return try bytes.withUnsafeBytes { bytes in
                let stored = try RecordBatchView(bytes).storedRecords
                let plain = try scratch.decompress(stored, header.attributes.compression ?? .none, limit: 64 << 20)
                var views = RecordIterator(plain, count: header.recordCount)
                var records: [Int32: Record] = [:]
                while let view = try views.next() { records[view.offsetDelta] = Record(view, in: header) }
                return records
            }
        }
    }

    private struct Record: Equatable {
        let timestamp: Int64
        let key: [UInt8]?
        let value: [UInt8]?
        /// Each key is followed by its value.
        let headers: [[UInt8]?]

        init(_ view: RecordView, in header: RecordBatchHeader) {
            timestamp = header.baseTimestamp &+ view.timestampDelta
            key = view.key.map { Array($0) }
            value = view.value.map { Array($0) }
            headers = view.headers.flatMap { [Array($0.key), $0.value.map { Array($0) }] }
        }
    }

    /// nil for a log without segments.
    let firstSegmentOffset: Int64?

    /// The offsets of each batch, in the order of the files.
    private var batchOffsets: [Range<Int64>] = []

    /// The offsets that the batches span, from the batch that has the log's start.
    ///
    /// The deleted batches before it are known by their place in the files. No checksum covers a base offset, so damage can
    /// make one of them claim later offsets.
    func offsets(fromBatchAt startOffset: Int64) -> [Int64] {
        let first = batchOffsets.lastIndex { $0.lowerBound <= startOffset } ?? 0
        return Array(batchOffsets[first...].joined())
    }

    /// - Parameter skipsDamage: whether bytes that are no intact batch are passed over. Otherwise they are a failure.
    init(_ disk: SimulatedFileSystem, _ directory: String, skipsDamage: Bool = false) throws {
        let names = try disk.list(directory).sorted().filter { $0.hasSuffix(".log") }
        firstSegmentOffset = names.first.flatMap { Int64($0.dropLast(".log".count)) }
        for name in names {
            var rest = (try disk.readAll("\(directory)/\(name)") ?? [])[...]
            while !rest.isEmpty {
                if skipsDamage, !Self.beginsWithIntactBatch(rest) {
                    rest.removeFirst()
                    continue
                }
                guard let batch = try Self.firstBatch(of: rest) else { break }
                batches[batch.header.baseOffset] = batch
                batchOffsets.append(batch.header.baseOffset..<batch.header.nextOffset)
                rest.removeFirst(batch.bytes.count)
            }
        }
    }

    private static func beginsWithIntactBatch(_ bytes: ArraySlice<UInt8>) -> Bool {
        bytes.withUnsafeBytes { (try? RecordBatchView($0))?.isChecksumValid == true }
    }

    private static func firstBatch(of bytes: ArraySlice<UInt8>) throws -> Batch? {
        try bytes.withUnsafeBytes { bytes in
            var views = RecordBatches(bytes)
            guard let batch = try views.next() else { return nil }
            return Batch(header: batch.header, bytes: Array(batch.bytes))
        }
    }

    /// The first offset at which both logs have something, and not the same.
    func difference(from other: ReplicaLog) -> Int64? {
        batches.filter { offset, batch in other.batches[offset]?.agrees(with: batch) == false }.keys.min()
    }

    func describeBatch(at offset: Int64) -> String { batches[offset].map { "\($0.header)" } ?? "no batch" }
}
