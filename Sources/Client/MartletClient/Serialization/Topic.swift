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

    /// Makes a record for this topic.
    ///
    /// - Throws: `serialization`, or the error of a schema registry.
    public func record(key: Key, value: Value, headers: [Header] = [], partition: Int? = nil, timestamp: Date? = nil)
        async throws
        -> ProducerRecord
    {
        var context = SerdeContext(topic: name, isKey: true, headers: headers)
        do {
            let key = try await keySerde.encode(key, context: context)
            context = SerdeContext(topic: name, isKey: false, headers: headers)
            return ProducerRecord(
                topic: name, key: key, value: try await valueSerde.encode(value, context: context), headers: headers,
                partition: partition, timestamp: timestamp)
        } catch  where !(error is CancellationError) {
            throw KafkaError(error, doing: "encoding a \(context.part) for \(name)")
        }
    }

    /// Reads the key and the value of a record. An error does not affect the consumer.
    ///
    /// - Throws: `serialization` if the record is at fault, or the error of a schema registry. It has the record's
    ///   ``KafkaError/partition`` and ``KafkaError/offset``.
    public func decode(_ record: ConsumerRecord) async throws -> (key: Key, value: Value) {
        var context = SerdeContext(topic: record.topic, isKey: true, headers: record.headers)
        do {
            let key = try await keySerde.decode(record.key, context: context)
            context = SerdeContext(topic: record.topic, isKey: false, headers: context.headers)
            return (key, try await valueSerde.decode(record.value, context: context))
        } catch  where !(error is CancellationError) {
            throw KafkaError(error, doing: "decoding the \(context.part) of \(record)").with {
                ($0.partition, $0.offset) = (record.topicPartition, record.offset)
            }
        }
    }
}

extension KafkaError {
    fileprivate init(_ error: any Error, doing what: String) {
        self = error as? KafkaError ?? KafkaError(.serialization, "\(error)")
        message = "\(what): \(message)"
    }
}
