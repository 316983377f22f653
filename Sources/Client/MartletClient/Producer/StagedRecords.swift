import MartletKafkaClientCore
import MartletRecords

/// Records on their way from tasks to the event loop. Keys and values are copied, so that the thread which has
/// allocated them frees them.
struct StagedRecords {
    typealias Delivery = @Sendable (Result<RecordMetadata, KafkaError>) -> Void

    /// A record without its key, its value and its timestamp.
    struct Envelope {
        let topic: String
        let partition: Int32?
        let headers: [RecordHeader]
        let delivery: Delivery?

        /// What a record takes of the producer's buffer.
        @inline(__always)
        func size(keyAndValue: Int) -> Int { BorrowedRecord.sizeEstimate(keyAndValue: keyAndValue, headers: headers) }

        fileprivate var canBeShared: Bool { delivery == nil && headers.isEmpty }
    }

    /// The rest of a record. Each field is -1 for nil.
    private struct Fields {
        let keyLength: Int32
        let valueLength: Int32
        let timestamp: Int64

        var byteCount: Int { Int(max(keyLength, 0)) + Int(max(valueLength, 0)) }
    }

    /// Whether they are to leave without waiting for more.
    var isUrgent = false
    /// What they take of the producer's buffer.
    private(set) var size = 0
    /// Consecutive records with equal envelopes share one: less memory has to move between processor cores.
    private var runs: [(envelope: Envelope, count: Int)] = []
    /// The destination of the last run, if more records can join it. Otherwise the topic is empty.
    private var openRun: (topic: String, partition: Int32?) = ("", nil)
    private var fields: [Fields] = []
    /// The keys and values.
    private var bytes: [UInt8] = []

    var count: Int { fields.count }
    var isEmpty: Bool { fields.isEmpty }
    /// Whether it is worth waking the event loop for them.
    var isLarge: Bool { bytes.count >= 256 << 10 }

    @inline(__always)
    mutating func append(_ record: ProducerRecord, in envelope: Envelope) {
        if envelope.canBeShared, envelope.partition == openRun.partition, envelope.topic == openRun.topic {
            runs[runs.count - 1].count += 1
        } else {
            runs.append((envelope: envelope, count: 1))
            openRun = (topic: envelope.canBeShared ? envelope.topic : "", partition: envelope.partition)
        }
        let added = Fields(
            keyLength: Int32(record.key?.count ?? -1), valueLength: Int32(record.value?.count ?? -1),
            timestamp: record.timestampMs ?? -1)
        fields.append(added)
        size += envelope.size(keyAndValue: added.byteCount)
        record.key?.withUnsafeBufferPointer { bytes.append(contentsOf: $0) }
        record.value?.withUnsafeBufferPointer { bytes.append(contentsOf: $0) }
    }

    mutating func append(contentsOf other: StagedRecords) {
        runs.append(contentsOf: other.runs)
        openRun.topic = ""
        fields.append(contentsOf: other.fields)
        bytes.append(contentsOf: other.bytes)
        size += other.size
    }

    mutating func removeLast() {
        let byteCount = fields.removeLast().byteCount
        bytes.removeLast(byteCount)
        let (envelope, count) = runs.removeLast()
        if count > 1 { runs.append((envelope: envelope, count: count - 1)) }
        openRun.topic = ""
        size -= envelope.size(keyAndValue: byteCount)
    }

    /// Keeps the memory for the next records.
    mutating func removeAll() {
        runs.removeAll(keepingCapacity: true)
        openRun.topic = ""
        fields.removeAll(keepingCapacity: true)
        bytes.removeAll(keepingCapacity: true)
        size = 0
        isUrgent = false
    }

    /// Frees the memory that a burst of records has left.
    mutating func shrink() {
        if isEmpty, bytes.capacity > 64 << 10 || fields.capacity > 1 << 10 { self = StagedRecords() }
    }

    /// Lends each record to `body`, in their order.
    @inline(__always)
    func forEach(
        _ body: (Envelope, _ timestamp: Int64?, _ key: UnsafeRawBufferPointer?, _ value: UnsafeRawBufferPointer?) ->
            Void
    ) {
        bytes.withUnsafeBytes { bytes in
            var position = 0
            func take(_ count: Int32) -> UnsafeRawBufferPointer? {
                guard count >= 0 else { return nil }
                let start = position
                position += Int(count)
                return UnsafeRawBufferPointer(rebasing: bytes[start..<position])
            }
            var rest = fields[...]
            for (envelope, count) in runs {
                for record in rest.prefix(count) {
                    let key = take(record.keyLength)
                    let value = take(record.valueLength)
                    body(envelope, record.timestamp < 0 ? nil : record.timestamp, key, value)
                }
                rest.removeFirst(count)
            }
        }
    }
}
