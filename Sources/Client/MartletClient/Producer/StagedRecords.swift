import MartletKafkaClientCore
import MartletRecords

/// Records on their way from tasks to the event loop. Keys and values are copied, so that the thread which has
/// allocated them frees them.
struct StagedRecords {
    typealias Delivery = @Sendable (Result<RecordMetadata, KafkaError>) -> Void

    /// A record without the bytes of its key and value.
    struct Entry {
        let topic: String
        let headers: [RecordHeader]
        let delivery: Delivery?
        let timestamp: Int64?
        let partition: Int32?
        /// What it takes of the producer's buffer.
        let size: Int

        @inline(__always)
        init(_ record: ProducerRecord, delivery: Delivery?) {
            topic = record.topic
            self.delivery = delivery
            headers = record.headers.isEmpty ? [] : record.headers.map { RecordHeader(key: $0.key, value: $0.value) }
            timestamp = record.seconds == nil ? nil : record.timestamp?.milliseconds
            partition = record.partition.map { Int32(clamping: $0) }
            size = BorrowedRecord.sizeEstimate(
                keyAndValue: (record.key?.count ?? 0) + (record.value?.count ?? 0), headers: headers)
        }

        var isPlain: Bool { delivery == nil && timestamp == nil && partition == nil && headers.isEmpty }
    }

    /// Whether they are to leave without waiting for more.
    var isUrgent = false
    /// Consecutive records that differ only in their keys and values share an entry: less memory has to move between
    /// processor cores.
    private var runs: [(entry: Entry, count: Int)] = []
    /// The topic of the last run, if more records can join it.
    private var plainTopic = ""
    /// For each record, what it has in `bytes`; -1 for a key or a value that is nil.
    private var lengths: [(key: Int32, value: Int32)] = []
    private var bytes: [UInt8] = []

    var isEmpty: Bool { runs.isEmpty }
    /// Whether it is worth waking the event loop for them.
    var isLarge: Bool { bytes.count >= 256 << 10 }

    @inline(__always)
    mutating func append(_ record: ProducerRecord, entry: Entry) {
        if entry.isPlain, !runs.isEmpty, entry.topic == plainTopic {
            runs[runs.count - 1].count += 1
        } else {
            runs.append((entry, 1))
            plainTopic = entry.isPlain ? entry.topic : ""
        }
        lengths.append((Int32(record.key?.count ?? -1), Int32(record.value?.count ?? -1)))
        record.key?.withUnsafeBufferPointer { bytes.append(contentsOf: $0) }
        record.value?.withUnsafeBufferPointer { bytes.append(contentsOf: $0) }
    }

    /// Hands over the records in order, and removes them.
    mutating func drain(into producer: Producer, at now: Int64, handler: (@escaping Delivery) -> DeliveryHandler) {
        bytes.withUnsafeBytes { bytes in
            var position = 0
            func take(_ count: Int) -> UnsafeRawBufferPointer? {
                guard count >= 0 else { return nil }
                position += count
                return UnsafeRawBufferPointer(rebasing: bytes[(position - count)..<position])
            }
            var rest = lengths[...]
            for (entry, count) in runs {
                let timestamp = entry.timestamp ?? now
                let delivery = entry.delivery.map(handler)
                for length in rest.prefix(count) {
                    let key = take(Int(length.key))
                    let value = take(Int(length.value))
                    let record = BorrowedRecord(
                        partition: entry.partition, timestamp: timestamp, key: key, value: value, headers: entry.headers
                    )
                    producer.sendAdmitted(record, to: entry.topic, delivery: delivery)
                }
                rest.removeFirst(count)
            }
        }
        runs.removeAll(keepingCapacity: true)
        lengths.removeAll(keepingCapacity: true)
        bytes.removeAll(keepingCapacity: true)
        isUrgent = false
    }

    /// Frees the memory that a burst of records has left.
    mutating func shrink() {
        if isEmpty, bytes.capacity > 64 << 10 || lengths.capacity > 1 << 10 { self = StagedRecords() }
    }
}
