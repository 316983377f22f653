import KafkaClientCore
import Records

/// Records on their way from tasks to the event loop. Keys and values are copied, so that the thread which has allocated them frees them.
struct StagedRecords {
    typealias Delivery = @Sendable (Result<RecordMetadata, KafkaError>) -> Void

    /// A record without the bytes of its key and value.
    struct Entry {
        let topic: String
        let headers: [RecordHeader]
        let delivery: Delivery?
        let timestamp: Int64?
        let partition: Int32?
        /// -1 for null.
        let keyCount: Int
        let valueCount: Int
        /// What it takes of the producer's buffer.
        let size: Int

        init(_ record: ProducerRecord, delivery: Delivery?) {
            (topic, self.delivery) = (record.topic, delivery)
            headers = record.headers.map { RecordHeader(key: $0.key, value: $0.value) }
            (timestamp, partition) = (record.timestamp?.milliseconds, record.partition.map { Int32(clamping: $0) })
            (keyCount, valueCount) = (record.key?.count ?? -1, record.value?.count ?? -1)
            size = BorrowedRecord.sizeEstimate(keyAndValue: max(keyCount, 0) + max(valueCount, 0), headers: headers)
        }
    }

    /// Whether they are to leave without waiting for more.
    var isUrgent = false
    private var entries: [Entry] = []
    private var bytes: [UInt8] = []

    var isEmpty: Bool { entries.isEmpty }
    /// Whether it is worth waking the event loop for them.
    var isLarge: Bool { bytes.count >= 256 << 10 }

    mutating func append(_ entry: Entry, _ record: ProducerRecord) {
        entries.append(entry)
        record.key?.withUnsafeBufferPointer { bytes.append(contentsOf: $0) }
        record.value?.withUnsafeBufferPointer { bytes.append(contentsOf: $0) }
    }

    /// Hands over the records in order, and removes them.
    mutating func drain(_ body: (Entry, BorrowedRecord) -> Void) {
        bytes.withUnsafeBytes { bytes in
            var position = 0
            func take(_ count: Int) -> UnsafeRawBufferPointer? {
                guard count >= 0 else { return nil }
                position += count
                return UnsafeRawBufferPointer(rebasing: bytes[(position - count)..<position])
            }
            for entry in entries {
                body(
                    entry,
                    BorrowedRecord(
                        partition: entry.partition, timestamp: entry.timestamp, key: take(entry.keyCount),
                        value: take(entry.valueCount), headers: entry.headers))
            }
        }
        // An idle producer gives its memory back.
        let isBusy = !isEmpty
        entries.removeAll(keepingCapacity: isBusy)
        bytes.removeAll(keepingCapacity: isBusy)
        isUrgent = false
    }
}
