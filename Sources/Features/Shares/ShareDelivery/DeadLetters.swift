import Bytes
import KafkaMessages
import KafkaProtocol
import Records

/// Builds one batch of dead letters (KIP-1191). It may decompress, so it is for a worker thread.
public struct DeadLetters: Sendable {
    /// A larger record is not copied, since brokers could not send it to each other.
    private static let largestCopy = 32 << 20

    private let group: Name
    private let source: TopicPartition
    private let topicID: UUID
    private let letters: [(offset: Int64, range: InFlightRange)]

    /// For the first records that wait for their dead letters; nil if none does.
    public init?(_ records: InFlightRecords, group: Name, source: TopicPartition, topicID: UUID) {
        (self.group, self.source, self.topicID) = (group, source, topicID)
        var letters: [(Int64, InFlightRange)] = []
        for range in records.ranges where range.isArchiving {
            letters += range.offsets.prefix(1_000 - letters.count).map { ($0, range) }
        }
        guard !letters.isEmpty else { return nil }
        self.letters = letters
    }

    public var firstOffset: Int64 { letters[0].offset }

    /// - Parameters:
    ///   - originals: batches from `firstOffset` on, whose records are copied. Without any, no letter has a copy.
    ///   - end: no letter is made for this offset or a later one, except the first.
    ///   - sizeLimit: in bytes; only a batch of one letter is larger.
    /// - Returns: the batch, and the offsets for which it has letters, of which there is at least one.
    public func batch(copying originals: [UInt8], below end: Int64, sizeLimit: Int, timestamp: Int64) -> (
        bytes: [UInt8], offsets: [Int64]
    ) {
        let (copies, copiedEnd) =
            originals.isEmpty ? ([:], end) : originals.withUnsafeBytes { self.copies(in: $0, sizeLimit: sizeLimit) }
        var options = BatchBuilder.Options()
        options.sizeLimit = sizeLimit
        var builder = BatchBuilder(options)
        var offsets: [Int64] = []
        for (offset, range) in letters where offsets.isEmpty || offset < min(end, copiedEnd) {
            let copy = copies[offset]
            let headers = (copy?.headers ?? [RecordHeader(.topicID, topicID)]) + headers(of: offset, in: range)
            guard builder.append(timestamp: timestamp, key: copy?.key, value: copy?.value, headers: headers) else {
                break
            }
            offsets.append(offset)
        }
        return (builder.finish().all.bytes, offsets)
    }

    private func headers(of offset: Int64, in range: InFlightRange) -> [RecordHeader] {
        let message =
            range.state == .archiving(wasRejected: true)
            ? "Offset rejected by client." : "Offset delivery count exceeded the threshold."
        return [
            RecordHeader(.topic, source.topic), RecordHeader(.partition, source.partition),
            RecordHeader(.offset, offset), RecordHeader(.group, group),
            RecordHeader(.deliveryCount, range.deliveries), RecordHeader(.message, message),
        ]
    }

    private typealias Copy = (key: [UInt8]?, value: [UInt8]?, headers: [RecordHeader])

    /// - Returns: also the offset up to which it has looked.
    private func copies(in bytes: UnsafeRawBufferPointer, sizeLimit: Int) -> ([Int64: Copy], end: Int64) {
        let (wanted, scratch) = (Set(letters.map(\.offset)), CodecScratch())
        var (copies, batches, end, total) = ([Int64: Copy](), RecordBatches(bytes), firstOffset, 0)
        while total <= sizeLimit, let batch = try? batches.next() {
            end = batch.header.nextOffset
            guard letters.contains(where: { batch.header.baseOffset <= $0.offset && $0.offset < end }),
                let codec = batch.header.attributes.compression,
                let unpacked = try? scratch.decompress(batch.storedRecords, codec, limit: 8 * Self.largestCopy)
            else { continue }
            var records = RecordIterator(unpacked, count: batch.header.recordCount)
            while let record = try? records.next() {
                let (offset, size) = (
                    batch.header.offset(of: record),
                    (record.key?.count ?? 0) + (record.value?.count ?? 0) + record.headers.byteCount
                )
                guard wanted.contains(offset), size <= Self.largestCopy else { continue }
                if total > sizeLimit { return (copies, offset) }
                // Those of an earlier dead letter would be mistaken for this one's.
                let own = record.headers.filter { DeadLetterHeader(key: $0.key) == nil }.map {
                    RecordHeader(key: Array($0.key), value: $0.value.map(Array.init))
                }
                copies[offset] = (record.key.map(Array.init), record.value.map(Array.init), own)
                total += size
            }
        }
        return (copies, end)
    }
}

extension RecordHeader {
    fileprivate init(_ name: DeadLetterHeader, _ value: some CustomStringConvertible) {
        self.init(key: name.rawValue, value: Array(value.description.utf8))
    }
}
