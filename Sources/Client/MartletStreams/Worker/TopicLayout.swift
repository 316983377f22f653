import MartletAdmin
import MartletClient
import MartletKafkaClientCore

/// The topics of an application as the cluster has them. Making it creates the internal ones.
struct TopicLayout {
    /// By the index of the subtopology.
    private(set) var partitionCounts: [Int] = []
    /// By the index of the store.
    private(set) var changelogs: [Int: Changelog] = [:]

    /// The number of partitions of each input whose keys have state.
    private var inputPartitionCounts: [String: Int] = [:]
    private let client: KafkaClient
    private let configuration: StreamsApplication.Configuration

    init(of plan: TopologyPlan, client: KafkaClient, configuration: StreamsApplication.Configuration) async throws {
        self.client = client
        self.configuration = configuration
        var countsBySource: [Int: Int] = [:]
        // A repartition topic is added after the sources that feed it, so their subtopology comes first or is its own.
        for subtopology in plan.subtopologies {
            let sources = subtopology.sources.map { plan.sources[$0] }
            let upstreamCount = sources.compactMap { $0.upstream.flatMap { countsBySource[$0] } }.max()
            let count =
                try await partitionCount(ofInputs: sources.filter { $0.upstream == nil }.map(\.topic)) ?? upstreamCount
                ?? 1
            partitionCounts.append(count)
            for index in subtopology.sources { countsBySource[index] = count }
            for source in sources where source.upstream == nil && !subtopology.stores.isEmpty {
                inputPartitionCounts[source.topic] = count
            }
            for source in sources where source.upstream != nil {
                // Retention by time would delete unprocessed records, since they have the timestamps of their events.
                try await createInternal(
                    source.topic, partitions: count, settings: ["cleanup.policy": "delete", "retention.ms": "-1"])
            }
            for index in subtopology.stores {
                let topic = plan.changelogName(ofStore: index)
                try await createInternal(topic, partitions: count, settings: ["cleanup.policy": "compact"])
                changelogs[index] = try await describeChangelog(topic)
            }
        }
        if plan.canHaveLateRecords, configuration.latePolicy == .writeToTopic {
            try await createIfMissing(plan.lateTopic, partitions: nil, settings: ["cleanup.policy": "delete"])
        }
    }

    static func growth(of topic: String) -> StreamsError {
        StreamsError(
            .incompatibleTopic,
            "\(topic) has got more partitions, so its keys have moved away from their state: "
                + "start anew with another application id")
    }

    /// Call it after records are fetched, and before their results are committed. Waiting for a rebalance would not do:
    ///
    /// 1. An input gets a third partition.
    /// 2. A producer learns that, and writes a key of partition 0 to partition 1.
    /// 3. Task 1 counts that key from zero, minutes before the group notices the third partition.
    func checkPartitionCounts() async throws {
        guard !inputPartitionCounts.isEmpty else { return }
        let cluster = try await client.metadata(of: Array(inputPartitionCounts.keys))
        for (topic, count) in inputPartitionCounts where cluster.topics[topic]?.partitions.count ?? count > count {
            throw Self.growth(of: topic)
        }
    }

    /// Whether a local copy can be used depends on the present id and settings of its changelog.
    mutating func refreshChangelogs() async throws {
        for (index, changelog) in changelogs { changelogs[index] = try await describeChangelog(changelog.topic) }
    }

    /// Returns nil if there are no topics.
    private func partitionCount(ofInputs topics: [String]) async throws -> Int? {
        var counts: [Int] = []
        for topic in topics {
            do {
                counts.append(try await client.admin.partitions(of: topic).count)
            } catch let error as KafkaError where error.code == .notFound {
                throw StreamsError(.incompatibleTopic, "the input topic \(topic) does not exist")
            }
        }
        guard Set(counts).count <= 1 else {
            let listed = zip(topics, counts).map { "\($0) has \($1)" }.joined(separator: ", ")
            throw StreamsError(
                .incompatibleTopic,
                "topics that are joined or merged need equally many partitions, but \(listed): repartition one of the streams"
            )
        }
        return counts.first
    }

    /// - Parameter partitions: nil for the broker's default.
    private func createIfMissing(_ topic: String, partitions: Int?, settings: [String: String]) async throws {
        // An application that may only use its topics, and not create them, works if they exist.
        if try await client.metadata(of: [topic]).topics[topic] == nil {
            var defaults = ["segment.bytes": "\(64 << 20)", "message.timestamp.type": "CreateTime"]
            // Brokers before Kafka 3.6 refuse this setting, so it is only named if the default does not do.
            if configuration.maximumTimeAhead > .seconds(3_600) {
                defaults["message.timestamp.after.max.ms"] = "\(Int64.max)"
            }
            do {
                try await client.admin.createTopic(
                    topic, partitions: partitions, replicationFactor: configuration.replicationFactor,
                    settings: settings.merging(defaults) { own, _ in own })
            } catch let error as KafkaError where error.code == .topicExists {
                // Another instance was faster.
            }
        }
    }

    private func createInternal(_ topic: String, partitions: Int, settings: [String: String]) async throws {
        try await createIfMissing(topic, partitions: partitions, settings: settings)
        let actual = try await client.admin.partitions(of: topic).count
        guard actual == partitions else {
            throw StreamsError(
                .incompatibleTopic,
                "\(topic) has \(actual) partitions, but its inputs have \(partitions): start anew with another application id"
            )
        }
    }

    private func describeChangelog(_ topic: String) async throws -> Changelog {
        let settings = try await client.admin.settings(of: .topic(topic))
        guard settings["cleanup.policy"]?.value == "compact" else {
            throw StreamsError(.incompatibleTopic, "\(topic) needs cleanup.policy=compact, or it would lose state")
        }
        guard let id = try await client.metadata(of: [topic]).topics[topic]?.id else {
            throw KafkaError(.unavailable, "a broker does not know \(topic) yet")
        }
        let tombstoneRetentionMs = settings["delete.retention.ms"]?.value.flatMap { Int64($0) } ?? 0
        return Changelog(
            topic: topic, topicID: "\(id)", validityMs: tombstoneRetentionMs / 2,
            maximumRecordBytes: client.configuration.producer.maximumPayloadBytes)
    }
}
