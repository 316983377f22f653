import MartletBytes
import MartletNetworking
import MartletRecords

/// How a producer packs its batches.
struct BatchPacking {
    let compression: Compression
    /// Nil is the codec's default.
    let level: Int?
    let scratch: CodecScratch
    var isTransactional = false
    /// Whether each batch gets a sequence, and with it its checksum, before it is sent.
    var isStamped = false
}

/// A producer's state for a record, apart from the bytes in its batch.
struct BatchedRecord {
    /// The record's place among all that the producer accepted.
    let ordinal: Int
    /// Milliseconds since 1970.
    let timestamp: Int64
    let delivery: DeliveryHandler?
}

/// A batch that still takes records.
final class OpenBatch {
    let openedAt: MonotonicTime
    private let packing: BatchPacking
    private var builder: BatchBuilder?
    private var bufferedBytes = 0
    private var records: [BatchedRecord] = []

    init(openedAt: MonotonicTime, _ packing: BatchPacking, capacity: Int = 512) {
        self.openedAt = openedAt
        self.packing = packing
        var options = BatchBuilder.Options()
        options.compression = packing.compression
        options.level = packing.level
        options.isTransactional = packing.isTransactional
        // Its owner closes a batch by its own measure.
        options.sizeLimit = .max
        builder = BatchBuilder(options, capacity: capacity)
    }

    /// Bytes before compression.
    var size: Int { builder?.size ?? 0 }

    /// - Parameter entry: its timestamp is written into the batch, not that of `record`.
    func append(_ record: BorrowedRecord, _ entry: BatchedRecord) {
        let isTaken = builder?.append(
            timestamp: entry.timestamp, key: record.key, value: record.value, headers: record.headers)
        precondition(isTaken == true, "an open batch takes every record that fits into a request")
        bufferedBytes += record.sizeEstimate
        records.append(entry)
    }

    /// Completes the batch, which must have a record. The producer's identity is stamped later.
    func seal() -> ProducerBatch {
        guard let builder = builder.take() else { preconditionFailure("a batch is completed once") }
        return ProducerBatch(
            bytes: BatchBytes(builder.bytes(scratch: packing.scratch, withChecksum: !packing.isStamped)),
            bufferedBytes: bufferedBytes,
            createdAt: openedAt, records: records)
    }
}
