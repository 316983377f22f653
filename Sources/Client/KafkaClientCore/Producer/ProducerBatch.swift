import MartletBytes
import MartletKafkaProtocol
import MartletNetworking
import MartletRecords

/// A batch that is complete and waits for, or is on, its way.
struct ProducerBatch {
    let bytes: BatchBytes
    /// The bytes that its records occupy in the producer's buffer.
    let bufferedBytes: Int
    let createdAt: MonotonicTime
    /// In the order in which they were accepted; at least one.
    let records: [BatchedRecord]
    /// Given when it is sent for the first time under an identity.
    var sequence: Int32?
    /// Why the last attempt failed.
    var lastFailure: ErrorCode?
    /// Whether an earlier batch of the partition was outstanding when this one was sent last. A broker that refuses the
    /// earlier one then finds this one out of order, whatever was wrong with the first.
    var wasSentBehindAnother = false
    /// Whether the broker may have written it: it was sent, and the response was missing or inconclusive.
    var isInDoubt = false

    /// Identifies it among all batches of the producer, and orders those of a partition.
    var id: Int { records[0].ordinal }
    var recordCount: Int32 { Int32(truncatingIfNeeded: records.count) }
}

extension ProducerBatch {
    /// Where the header has what only the sender knows (the format is fixed).
    private enum Position {
        static let producerId = 43
        static let producerEpoch = 51
        static let baseSequence = 53
    }

    /// Writes the producer's identity and the batch's first sequence into the header.
    mutating func stamp(_ identity: ProducerIdentity, sequence: Int32) {
        self.sequence = sequence
        bytes.withUnsafeMutableBytes { bytes in
            do throws(RecordBatchError) {
                let batch = try MutableRecordBatchView(bytes)
                bytes.storeBytes(of: identity.id.bigEndian, toByteOffset: Position.producerId, as: Int64.self)
                bytes.storeBytes(of: identity.epoch.bigEndian, toByteOffset: Position.producerEpoch, as: Int16.self)
                bytes.storeBytes(of: sequence.bigEndian, toByteOffset: Position.baseSequence, as: Int32.self)
                batch.updateChecksum()
            } catch {
                preconditionFailure("a batch that was built can be read: \(error)")
            }
        }
    }

    /// The first `count` records and the others as two batches, which keep identity and sequences.
    func split(after count: Int, _ packing: BatchPacking) -> (ProducerBatch, ProducerBatch) {
        precondition(records.indices.dropFirst().contains(count), "each part of a batch has a record")
        let first = OpenBatch(openedAt: createdAt, packing)
        let second = OpenBatch(openedAt: createdAt, packing)
        let identity = bytes.share().withUnsafeBytes { bytes in
            do {
                let batch = try RecordBatchView(bytes)
                let unpacked = try packing.scratch.decompress(
                    batch.storedRecords, packing.compression, limit: bufferedBytes)
                var stored = RecordIterator(unpacked, count: batch.header.recordCount)
                for (index, entry) in records.enumerated() {
                    guard let record = try stored.next() else { preconditionFailure("a batch has all of its records") }
                    (index < count ? first : second).append(BorrowedRecord(record), entry)
                }
                return ProducerIdentity(id: batch.header.producerId, epoch: batch.header.producerEpoch)
            } catch {
                preconditionFailure("a batch that was built can be read: \(error)")
            }
        }
        var parts = (first.seal(), second.seal())
        if let sequence {
            parts.0.stamp(identity, sequence: sequence)
            parts.1.stamp(identity, sequence: RecordBatchHeader.sequence(sequence, after: parts.0.recordCount))
        }
        return parts
    }
}

extension BorrowedRecord {
    /// Content only: neither partition nor timestamp.
    fileprivate init(_ record: RecordView) {
        self.init(
            partition: nil, timestamp: nil, key: record.key, value: record.value,
            headers: record.headers.map { header in
                RecordHeader(key: [UInt8](header.key), value: header.value.map { [UInt8]($0) })
            })
    }
}

/// The memory in which a batch was built. Once it is shared with a connection, a change copies it.
final class BatchBytes {
    let count: Int
    private var owned: ByteWriter?
    private var shared: Slice?

    init(_ writer: consuming ByteWriter) {
        count = writer.count
        owned = consume writer
    }

    func share() -> Slice {
        if let writer = owned.take() { shared = writer.finish().all }
        guard let shared else { preconditionFailure("the bytes are owned or shared") }
        return shared
    }

    fileprivate func withUnsafeMutableBytes(_ body: (UnsafeMutableRawBufferPointer) -> Void) {
        if let shared = shared.take() {
            owned = ByteWriter(capacity: count)
            owned?.write(shared)
        }
        owned?.withUnsafeMutableBytes(body)
    }
}
