import MartletAdminCore
import MartletBytes
import MartletCommandSession
import MartletKafkaClientCore
import MartletKafkaMessages
import MartletKafkaToolSyntax

/// `kafka-topics --describe`.
struct TopicsDescription {
    private typealias Topic = ClusterMetadata.Topic
    private typealias Reassignments = [TopicPartition: OngoingReassignment]
    /// These have the eligible leader replicas (KIP-966), which the metadata lacks.
    private typealias Details = [TopicPartition: TopicAdmin.DescribedPartition]

    static let options =
        PartitionFilter.allCases.map { ToolOption($0.rawValue, .flag, help: $0.help) } + [
            ToolOption(
                "topics-with-overrides", .flag, help: "Describe the topics with other settings than the defaults."),
            ToolOption("partition-size-limit-per-response", .value, help: "How many partitions to request at a time."),
        ]

    private static let topicsPerRequest = 100

    private let selection: TopicSelection
    /// If there are any, only the partitions that one of them selects are printed, without their topics.
    private let filters: [PartitionFilter]
    private let showsOnlyOverrides: Bool
    private let pageSize: Int32?

    init(_ arguments: ToolArguments) throws {
        selection = try TopicSelection(arguments)
        filters = PartitionFilter.allCases.filter { arguments.has($0.rawValue) }
        showsOnlyOverrides = arguments.has("topics-with-overrides")
        pageSize = try arguments.integer("partition-size-limit-per-response", as: Int32.self)
    }

    func run(in topics: Topics) throws {
        let session = topics.session
        let found = try topics.find(selection)
        let listed = try session.wait { session.admin.reassignments.list(completion: $0) }
        let reassignments = try Self.emptyIfNotServed(listed)
        for chunk in found.chunks(ofCount: Self.topicsPerRequest) {
            try describe(chunk, reassignments: reassignments, in: session)
        }
    }

    private func describe(_ topics: [Topic], reassignments: Reassignments, in session: ClusterSession) throws {
        let details = try details(of: topics.map(\.name), in: session)
        let owners = topics.map { SettingsOwner.topic($0.name) }
        let results = try session.wait { session.admin.settings.describe(of: owners, completion: $0) }
        for (topic, result) in zip(topics, results) {
            session.write(try text(of: topic, settings: result.get(), reassignments: reassignments, details: details))
        }
    }

    private func details(of topics: [String], in session: ClusterSession) throws -> Details {
        // Kafka's tool shows no eligible leader replicas of a topic that it finds by its id.
        guard selection.id == nil else { return [:] }
        let described = try session.wait {
            session.admin.topics.describePartitions(of: topics, pageSize: pageSize, completion: $0)
        }
        return try Self.emptyIfNotServed(described)
    }

    private static func emptyIfNotServed<Value>(
        _ result: Result<[TopicPartition: Value], ClientError>
    ) throws(ClientError) -> [TopicPartition: Value] {
        if case .failure(let error) = result, error.isNotServed { return [:] }
        return try result.get()
    }

    private func text(
        of topic: Topic, settings: [DescribedSetting], reassignments: Reassignments, details: Details
    ) throws(ClientError) -> String {
        let overrides = settings.filter { $0.source != .builtIn }
        let heading = Self.heading(of: topic, overrides: overrides, reassignments: reassignments)
        if showsOnlyOverrides { return overrides.isEmpty ? "" : heading }
        let described = settings.first { $0.name == "min.insync.replicas" }?.value
        guard let minimum = described.flatMap({ Int($0) }) else {
            throw ClientError.leftOut("min.insync.replicas of \(topic.name)")
        }
        var text = filters.isEmpty ? heading : ""
        for partition in topic.partitions {
            let key = TopicPartition(topic: topic.name, partition: partition.index)
            let isSelected = filters.contains {
                $0.selects(partition, reassignment: reassignments[key], minimumInSync: minimum)
            }
            guard filters.isEmpty || isSelected else { continue }
            text += Self.line(of: partition, in: topic, reassignment: reassignments[key], details: details[key])
        }
        return text
    }

    private static func heading(of topic: Topic, overrides: [DescribedSetting], reassignments: Reassignments) -> String
    {
        let reassignment = reassignments[TopicPartition(topic: topic.name, partition: 0)]
        let pairs = overrides.map { "\($0.name)=\($0.value ?? "null")" }
        var line = "Topic: \(topic.name)"
        if !topic.id.isZero { line += "\tTopicId: \(topic.id)" }
        line += "\tPartitionCount: \(topic.partitions.count)"
        line += "\tReplicationFactor: \(topic.partitions.first?.replicationFactor(during: reassignment) ?? 0)"
        line += "\tConfigs: \(pairs.joined(separator: ","))\n"
        return line
    }

    private static func line(
        of partition: ClusterMetadata.Partition, in topic: Topic, reassignment: OngoingReassignment?,
        details: TopicAdmin.DescribedPartition?
    ) -> String {
        func list(_ brokers: [Int32]?) -> String { brokers?.map { "\($0)" }.joined(separator: ",") ?? "N/A" }
        var line = "\tTopic: \(topic.name)\tPartition: \(partition.index)"
        line += "\tLeader: \(partition.leader?.description ?? "none")"
        line += "\tReplicas: \(list(partition.replicas))\tIsr: \(list(partition.inSyncReplicas))"
        if let reassignment {
            line += "\tAdding Replicas: \(list(reassignment.adding))\tRemoving Replicas: \(list(reassignment.removing))"
        }
        line += "\tElr: \(list(details?.eligibleLeaderReplicas))\tLastKnownElr: \(list(details?.lastKnownElr))\n"
        return line
    }
}
