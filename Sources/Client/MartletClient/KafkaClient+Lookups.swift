import MartletBytes
package import MartletKafkaClientCore
import MartletKafkaProtocol

/// What consumers and `MartletAdmin` both look up.
extension KafkaClient {
    /// - Parameter topics: nil for all.
    package func metadata(of topics: [String]?) async throws -> ClusterMetadata {
        try await driver.call { client, reply in client.describeCluster(topics: topics) { reply($0) } }
    }

    /// The partitions of a topic, in order.
    package func describePartitions(of topic: String) async throws -> [ClusterMetadata.Partition] {
        try require(topic: topic)
        let cluster = try await metadata(of: [topic])
        guard let found = cluster.topics[topic] else {
            let code = cluster.topicErrors[topic] ?? .unknownTopicOrPartition
            throw KafkaError(ClientError(code, doing: "finding topic \(topic)"))
        }
        return found.partitions
    }

    /// Throws `notFound` if another topic has replaced that of a position.
    package func checkTopicIDs(of positions: [TopicPartition: LogPosition]) async throws {
        let ids = positions.mapValues(\.core.topicID).filter { !$0.value.isZero }
        let cluster = try await metadata(of: Array(Set(ids.keys.map(\.topic))))
        for (partition, id) in ids {
            guard let current = cluster.topics[partition.topic]?.id, current != id else { continue }
            throw KafkaError(.topicDeleted(partition.topic))
        }
    }

    /// Unlike a consumer's own lookups, this one does not wait for partitions that are missing.
    package func positions(of partitions: [TopicPartition], at position: Position, isolation: IsolationLevel)
        async throws -> LogPositions
    {
        for partition in partitions { try require(topic: partition.topic) }
        let cluster = try await metadata(of: Array(Set(partitions.map(\.topic))))
        for partition in partitions where cluster.partition(partition.core) == nil {
            let code = cluster.topicErrors[partition.topic] ?? .unknownTopicOrPartition
            throw KafkaError(ClientError(code, doing: "finding \(partition)"))
        }
        return try await driver.call { $0.positions(of: partitions, at: position, isolation: isolation, reply: $1) }
    }
}

extension Client: Driver {
    func positions(
        of partitions: [TopicPartition], at position: Position, isolation: IsolationLevel,
        reply: Reply<LogPositions>
    ) {
        if case .offset(..<0) = position {
            return reply.resolve(.failure(KafkaError(.invalidArgument, "an offset must not be negative")))
        }
        positions(of: Set(partitions.map(\.core)), at: position.core, isolationLevel: isolation) { reply($0) }
    }
}
