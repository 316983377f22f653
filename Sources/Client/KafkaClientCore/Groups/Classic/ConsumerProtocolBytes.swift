import MartletBytes
import MartletClientMessages
import MartletKafkaProtocol

/// The subscriptions and assignments of a classic group's members, which brokers pass on as opaque bytes.
package enum ConsumerProtocolBytes {
    /// The protocol type of consumer groups.
    package static let protocolType = "consumer"

    /// Nil where it cannot be read.
    package static func subscription(_ bytes: [UInt8]) -> ConsumerProtocolSubscription? { read(bytes) }

    /// Partitions in order; nil where it cannot be read. Nothing is an empty assignment.
    package static func assignment(_ bytes: [UInt8]) -> [TopicPartition]? {
        guard !bytes.isEmpty else { return [] }
        let parsed: ConsumerProtocolAssignment? = read(bytes)
        return parsed.map { assignment in
            assignment.assignedPartitions.flatMap { row in
                row.partitions.map { TopicPartition(topic: row.topic, partition: $0) }
            }.sorted()
        }
    }

    static func bytes(_ subscription: ConsumerProtocolSubscription, version: Int16) throws(EncodeError) -> [UInt8] {
        try write(subscription, version)
    }

    static func bytes(assigning partitions: [TopicPartition]) throws(EncodeError) -> [UInt8] {
        var assignment = ConsumerProtocolAssignment()
        assignment.assignedPartitions = partitions.sorted().byTopic.map { topic, partitions in
            ConsumerProtocolAssignment.TopicPartition(topic: topic, partitions: partitions)
        }
        return try write(assignment, 0)
    }

    private static func read<Message: KafkaMessage>(_ bytes: [UInt8]) -> Message? {
        bytes.withUnsafeBytes { bytes in
            var cursor = ByteCursor(bytes)
            guard let version = try? cursor.int16(), version >= 0 else { return nil }
            // A later version has what the newest known one has, and more behind it.
            return try? Message(from: &cursor, version: min(version, Message.versions.upperBound))
        }
    }

    private static func write(_ message: some KafkaMessage, _ version: Int16) throws(EncodeError) -> [UInt8] {
        var writer = ByteWriter()
        writer.write(version)
        try message.encode(into: &writer, version: version)
        return writer.bytes
    }
}
