import MartletBytes
import MartletKafkaMessages
import MartletMetadata

/// Assignments in the format of classic consumers. The broker reads and writes them where it takes over from a group's
/// leader, or hands over to one.
enum ClassicAssignment {
    enum Problem: Error {
        case malformed
        /// A custom assignor of the clients has added data, which would be lost.
        case hasUserData
    }

    /// Reads the assignment of a member, without the partitions of deleted topics.
    static func read(_ bytes: [UInt8], topics: TopicsImage) throws(Problem) -> PartitionSet {
        guard !bytes.isEmpty else { return [:] }
        guard let parsed = parse(bytes) else { throw .malformed }
        if let data = parsed.userData, !data.isEmpty { throw .hasUserData }
        return partitions(parsed.assignedPartitions.map { ($0.topic, $0.partitions) }, topics: topics)
    }

    /// Returns nil if the bytes are not an assignment.
    static func parse(_ bytes: [UInt8]) -> ConsumerProtocolAssignment? {
        bytes.withUnsafeBytes { bytes in
            var cursor = ByteCursor(bytes)
            guard let version = try? cursor.int16(), version >= 0 else { return nil }
            return try? ConsumerProtocolAssignment(
                from: &cursor, version: min(version, ConsumerProtocolAssignment.versions.upperBound))
        }
    }

    static func partitions(_ rows: [(topic: String, partitions: [Int32])], topics: TopicsImage) -> PartitionSet {
        var result: PartitionSet = [:]
        for row in rows {
            guard let topic = topics.id(of: row.topic) else { continue }
            for partition in row.partitions { result.insert(topic: topic, partition: partition) }
        }
        return result
    }

    /// - Parameter subscription: the member's subscription, whose version the assignment gets.
    static func write(_ partitions: PartitionSet, for subscription: [UInt8], topics: TopicsImage) -> [UInt8] {
        var assignment = ConsumerProtocolAssignment()
        assignment.assignedPartitions = partitions.ordered.compactMap { id, partitions in
            topics[id].map { topic in
                ConsumerProtocolAssignment.TopicPartition(topic: topic.name, partitions: partitions)
            }
        }
        let read: Int16? = subscription.withUnsafeBytes { bytes in
            var cursor = ByteCursor(bytes)
            return try? cursor.int16()
        }
        let version = min(max(read ?? 0, 0), ConsumerProtocolAssignment.versions.upperBound)
        var writer = ByteWriter()
        writer.write(version)
        // This cannot fail: every version has these fields, and topic names are short.
        try? assignment.encode(into: &writer, version: version)
        return writer.bytes
    }
}
