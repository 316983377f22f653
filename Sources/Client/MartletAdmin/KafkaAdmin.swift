import MartletAdminCore
public import MartletClient
import MartletKafkaClientCore
import MartletKafkaProtocol

extension KafkaClient {
    /// Topics, settings and groups.
    public var admin: KafkaAdmin { KafkaAdmin(kafkaClient: self) }
}

/// Manages topics, settings and groups. It is the property `admin` of a `KafkaClient`.
///
/// Calls are retried until the client's `callTimeout`. Each may throw `authorization`, `unavailable` and `CancellationError`.
/// A change that is cancelled may still take effect.
public struct KafkaAdmin: Sendable {
    let kafkaClient: KafkaClient

    private var driver: DriverHandle<Client> { kafkaClient.driver }

    /// Creates a topic, and waits until the brokers know it. Nil is the broker's default.
    ///
    /// - Throws: `topicExists`; `rejected` for a number or a setting that the broker does not take.
    public func createTopic(
        _ name: String, partitions: Int? = nil, replicationFactor: Int? = nil, settings: [String: String] = [:]
    ) async throws {
        let topic = NewTopic(
            name: name, partitionCount: partitions.map { Int32(clamping: $0) },
            replicationFactor: replicationFactor.map { Int16(clamping: $0) }, configuration: Array(settings))
        try await driver.call(isChange: true) { client, reply in
            client.admin.topics.create([topic]) { reply($0[0].result.map { _ in }) }
        }
        try await awaitPartitions(of: name, count: 1)
    }

    /// Deletes a topic with all its records.
    ///
    /// - Throws: `notFound`.
    public func deleteTopic(_ name: String) async throws {
        try await driver.call(isChange: true) { client, reply in
            client.admin.topics.delete([name]) { reply($0[0].result) }
        }
    }

    /// Deletes the records before an offset in each of these partitions (KIP-107).
    ///
    /// - Throws: `offsetOutOfRange` for an offset beyond the end; `rejected` for a topic that is only compacted. Some
    ///   partitions may be trimmed then.
    public func deleteRecords(before offsets: [TopicPartition: Int64]) async throws {
        for partition in offsets.keys { try require(topic: partition.topic) }
        try require(offsets: offsets.values)
        try await driver.call(isChange: true) { client, reply in
            client.admin.topics.trim(by: offsets.map { OffsetMove($0.key.core, to: $0.value) }) { reply($0) }
        }
    }

    /// Gives a topic `count` partitions in all. Keys go to other partitions than before.
    ///
    /// - Throws: `notFound`; `rejected` if it has as many already.
    public func increasePartitions(of topic: String, to count: Int) async throws {
        try await driver.call(isChange: true) { client, reply in
            client.admin.topics.createPartitions(of: topic, count: Int32(clamping: count)) { reply($0) }
        }
        try await awaitPartitions(of: topic, count: count)
    }

    /// The names of the topics that the user may see, sorted, without the internal ones.
    ///
    /// - Throws: only what each call may.
    public func topics() async throws -> [String] {
        try await kafkaClient.metadata(of: nil).topics.filter { !$1.isInternal }.keys.sorted()
    }

    /// The partitions of a topic, in order.
    ///
    /// - Throws: `notFound`.
    public func partitions(of topic: String) async throws -> [PartitionDescription] {
        try await kafkaClient.describePartitions(of: topic).map { PartitionDescription($0, of: topic) }
    }

    /// Looks up a position in each partition. `latest` is the high watermark, which includes open transactions.
    ///
    /// - Throws: `notFound`.
    public func positions(of partitions: [TopicPartition], at position: Position) async throws
        -> [TopicPartition: MartletClient.LogPosition]
    {
        var found = try await kafkaClient.positions(of: partitions, at: position, isolation: .readUncommitted)
        if case .offset = position {
            let offsets = found.mapValues(\.offset)
            found = try await driver.call { client, reply in client.positions(at: offsets) { reply($0) } }
        }
        return found.mapValues { MartletClient.LogPosition($0) }.mapKeys(TopicPartition.init)
    }

    /// All settings of a resource, by Kafka's names.
    ///
    /// - Throws: `notFound`.
    public func settings(of resource: Resource) async throws -> [String: Setting] {
        let settings = try await driver.call { client, reply in
            client.admin.settings.describe(of: [resource.core]) { reply($0[0]) }
        }
        return Dictionary(
            settings.map { ($0.name, Setting(value: $0.value, isInherited: !$0.isOwn(of: resource.core))) }
        ) { $1 }
    }

    /// Changes some settings, all or none (KIP-339). Nil restores the inherited value. Brokers learn of it a moment later.
    ///
    /// - Throws: `notFound`; `rejected` for a wrong name or value.
    public func alterSettings(of resource: Resource, _ changes: [String: String?]) async throws {
        try await driver.call(isChange: true) { client, reply in
            client.admin.settings.alter(of: resource.core, changes.map(SettingOverride.init)) { reply($0) }
        }
    }

    /// The names of the groups that the user may see, sorted.
    ///
    /// - Throws: only what each call may.
    public func groups() async throws -> [String] {
        try await driver.call { client, reply in client.admin.groups.list { reply($0.map { $0.map(\.name) }) } }
    }

    /// A group's members, offsets and lag.
    ///
    /// - Throws: `notFound`.
    public func describeGroup(_ name: String) async throws -> GroupDescription {
        try await driver.call { client, reply in
            client.admin.groups.report(on: name) { reply($0.map(GroupDescription.init)) }
        }
    }

    /// Sets the positions of the next records that a group without members reads. It need not exist yet.
    ///
    /// Get them from ``positions(of:at:)`` or from records. The group then notices if a log is truncated before it reads.
    ///
    /// - Throws: `rejected` if it has members; `notFound` for a partition, while the others are set; `notFound` for a
    ///   position in a topic that was deleted and created again, and then none is set.
    public func setPositions(ofGroup group: String, to positions: [TopicPartition: MartletClient.LogPosition])
        async throws
    {
        try require(offsets: positions.values.map(\.offset))
        try await kafkaClient.checkTopicIDs(of: positions)
        let wanted = positions.mapKeys { $0.core }.mapValues { GroupOffset($0.core) }
        let outcomes = try await driver.call(isChange: true) { client, reply in
            client.admin.groups.setOffsets(of: group, to: wanted) { reply($0) }
        }
        if let error = outcomes.errors.first {
            throw KafkaError(error).code == .partitionsLost
                ? KafkaError(.rejected, "group \(group) has members") : KafkaError(error)
        }
    }

    /// Deletes a group and its offsets.
    ///
    /// - Throws: `notFound`; `rejected` if it has members.
    public func deleteGroup(_ name: String) async throws {
        try await driver.call(isChange: true) { client, reply in client.admin.groups.delete(name) { reply($0) } }
    }

    private func awaitPartitions(of topic: String, count: Int) async throws {
        try await driver.call(isChange: true) { client, reply in
            client.admin.topics.awaitPartitions(of: topic, count: count) { reply(.success(())) }
        }
    }
}
