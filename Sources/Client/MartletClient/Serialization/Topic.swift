public import FoundationEssentials

/// A topic with the types of its keys and values.
public struct Topic<Key: Sendable, Value: Sendable>: Sendable {
    public let name: String
    private let key: Serde<Key>
    private let value: Serde<Value>

    public init(_ name: String, key: Serde<Key>, value: Serde<Value>) {
        (self.name, self.key, self.value) = (name, key, value)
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
            let key = try await self.key.serialize(key, context)
            context = SerdeContext(topic: name, isKey: false, headers: headers)
            return ProducerRecord(
                topic: name, key: key, value: try await self.value.serialize(value, context), headers: headers,
                partition: partition, timestamp: timestamp)
        } catch {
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
            let key = try await key.deserialize(record.key, context)
            context = SerdeContext(topic: record.topic, isKey: false, headers: context.headers)
            return (key, try await value.deserialize(record.value, context))
        } catch {
            throw KafkaError(error, doing: "decoding the \(context.part) of \(record)").with {
                ($0.partition, $0.offset) = (record.topicPartition, record.offset)
            }
        }
    }
}

extension KafkaError {
    fileprivate init(_ error: any Error, doing what: String) {
        self =
            error as? KafkaError ?? (error is CancellationError ? .cancelled : KafkaError(.serialization, "\(error)"))
        message = "\(what): \(message)"
    }
}
