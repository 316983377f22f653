import MartletRecords

/// Records that are checked now, and enqueued together later.
///
/// It copies them into one buffer. An array of `ProducerRecord`s would keep two allocations for each.
package struct RecordList {
    private let validator: RecordValidator
    private(set) var staged = StagedRecords()

    /// - Parameter configuration: that of the producer which is to get the records.
    package init(for configuration: KafkaProducer.Configuration) { validator = RecordValidator(configuration) }

    package init(for producer: KafkaProducer) { validator = producer.validator }

    package var count: Int { staged.count }
    /// Their memory, in bytes and roughly.
    package var size: Int { staged.size }

    /// Copies of the records.
    package var records: [ProducerRecord] {
        var records: [ProducerRecord] = []
        staged.forEach { envelope, timestamp, key, value in
            var record = ProducerRecord(
                topic: envelope.topic, key: key.map(Array.init), value: value.map(Array.init),
                headers: envelope.headers.map { Header(String(decoding: $0.key, as: UTF8.self), $0.value) },
                partition: envelope.partition.map(Int.init))
            record.timestampMs = timestamp
            records.append(record)
        }
        return records
    }

    /// - Throws: `recordTooLarge` or `invalidArgument` if the producer would refuse the record.
    package mutating func append(_ record: ProducerRecord) throws(KafkaError) {
        staged.append(record, in: try validator.envelope(for: record, delivery: nil))
    }

    /// Keeps only the first `count` records.
    package mutating func truncate(to count: Int) {
        while staged.count > count { staged.removeLast() }
    }

    package mutating func removeAll() {
        staged.removeAll()
        staged.shrink()
    }
}
