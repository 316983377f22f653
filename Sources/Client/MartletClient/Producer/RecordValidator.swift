import MartletKafkaClientCore
import MartletRecords

/// Completes and checks the records of a producer. It needs no state, and so no lock.
struct RecordValidator {
    private let maximumRequestBytes: Int
    private let injectHeaders: (@Sendable (inout [Header]) -> Void)?

    init(_ configuration: KafkaProducer.Configuration) {
        maximumRequestBytes = configuration.maximumRequestBytes
        injectHeaders = configuration.injectHeaders
    }

    /// Inlined, since it runs for each record.
    ///
    /// - Throws: if the record can never be written.
    @inline(__always)
    func envelope(for record: ProducerRecord, delivery: StagedRecords.Delivery?) throws(KafkaError)
        -> StagedRecords.Envelope
    {
        try require(topic: record.topic)
        try require(
            record.seconds == nil || record.timestampMs != nil, "a timestamp must be finite, and not before 1970")
        let hasHeaders = injectHeaders != nil || !record.headers.isEmpty
        let envelope = StagedRecords.Envelope(
            topic: record.topic, partition: record.partition.map { Int32(clamping: $0) },
            headers: hasHeaders ? headers(of: record) : [], delivery: delivery)
        let size = envelope.size(keyAndValue: (record.key?.count ?? 0) + (record.value?.count ?? 0))
        if let error = Producer.refusal(ofSize: size, limit: maximumRequestBytes) { throw KafkaError(error) }
        return envelope
    }

    private func headers(of record: ProducerRecord) -> [RecordHeader] {
        var headers = record.headers
        injectHeaders?(&headers)
        return headers.map { RecordHeader(key: $0.key, value: $0.value) }
    }
}
