public import FoundationEssentials

/// A topic with the types of its keys and values.
public struct Topic<Key: Sendable, Value: Sendable>: Sendable {
    public let name: String
    public let keySerde: Serde<Key>
    public let valueSerde: Serde<Value>

    public init(_ name: String, key: Serde<Key>, value: Serde<Value>) {
        self.name = name
        keySerde = key
        valueSerde = value
    }

    /// Makes a record for this topic. If a serde writes a schema's id, a header that names a schema for that part is left out.
    ///
    /// - Throws: `serialization`, or the error of a schema registry.
    @inlinable
    public func record(key: Key, value: Value, headers: [Header] = [], partition: Int? = nil, timestamp: Date? = nil)
        async throws
        -> ProducerRecord
    {
        var context = SerdeContext(topic: name, isKey: true, headers: headers)
        do {
            let key = try await keySerde.encode(key, context: context)
            context = SerdeContext(topic: name, isKey: false, headers: headers)
            return ProducerRecord(
                topic: name, key: key, value: try await valueSerde.encode(value, context: context),
                headers: headers.isEmpty ? headers : removingSchemaHeaders(from: headers),
                partition: partition, timestamp: timestamp)
        } catch {
            throw context.explain(encodingError: error)
        }
    }

    /// Headers are often passed on from another record. Readers would decode this one by that record's schema.
    @usableFromInline
    func removingSchemaHeaders(from headers: [Header]) -> [Header] {
        let keyHeader = keySerde.schemaHeaders?.key
        let valueHeader = valueSerde.schemaHeaders?.value
        guard keyHeader != nil || valueHeader != nil else { return headers }
        return headers.filter { $0.key != keyHeader && $0.key != valueHeader }
    }

    /// Reads the key and the value of a record. An error does not affect the consumer.
    ///
    /// - Throws: `serialization` if the record is at fault, or the error of a schema registry. It has the record's
    ///   ``KafkaError/partition`` and ``KafkaError/offset``.
    @inlinable
    public func decode(_ record: ConsumerRecord) async throws -> (key: Key, value: Value) {
        var context = SerdeContext(topic: record.topic, isKey: true, headers: record.headers)
        do {
            let key = try await keySerde.decode(record.key, context: context)
            context = SerdeContext(topic: record.topic, isKey: false, headers: context.headers)
            return (key, try await valueSerde.decode(record.value, context: context))
        } catch {
            throw context.explain(decodingError: error, of: record)
        }
    }
}

extension SerdeContext {
    private var part: String { isKey ? "key" : "value" }

    @usableFromInline
    func explain(encodingError error: any Error) -> any Error {
        if error is CancellationError { return error }
        return KafkaError(error, doing: "encoding a \(part) for \(topic)")
    }

    @usableFromInline
    func explain(decodingError error: any Error, of record: ConsumerRecord) -> any Error {
        if error is CancellationError { return error }
        var explained = KafkaError(error, doing: "decoding the \(part) of \(record)")
        explained.partition = record.topicPartition
        explained.offset = record.offset
        return explained
    }
}

extension KafkaError {
    fileprivate init(_ error: any Error, doing what: String) {
        self = error as? KafkaError ?? KafkaError(.serialization, "\(error)")
        message = "\(what): \(message)"
    }
}
