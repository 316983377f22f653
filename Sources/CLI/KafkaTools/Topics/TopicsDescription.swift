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

    func start(in topics: Topics) {
        let session = topics.session
        let finish = topics.orFail { (_: Void) in session.finish() }
        topics.find(selection) { found in
            let listed = topics.orFail { (reassignments: Reassignments) in
                session.client.changeEach(found.chunks(ofCount: Self.topicsPerRequest), completion: finish) {
                    chunk, next in
                    describe(chunk, reassignments: reassignments, in: session, completion: next)
                }
            }
            session.admin.reassignments.list { listed(Self.emptyIfNotServed($0)) }
        }
    }

    private func describe(
        _ topics: [Topic], reassignments: Reassignments, in session: ClusterSession,
        completion: @escaping AdminCompletion<Void>
    ) {
        let described = orFail(completion) { (details: Details) in
            session.admin.settings.describe(of: topics.map { .topic($0.name) }) { results in
                do throws(ClientError) {
                    for (topic, result) in zip(topics, results) {
                        let settings = try result.get()
                        session.write(
                            try text(of: topic, settings: settings, reassignments: reassignments, details: details))
                    }
                } catch {
                    return completion(.failure(error))
                }
                completion(.success(()))
            }
        }
        // Kafka's tool shows no eligible leader replicas of a topic that it finds by its id.
        guard selection.id == nil else { return described(.success([:])) }
        session.admin.topics.describePartitions(of: topics.map(\.name), pageSize: pageSize) {
            described(Self.emptyIfNotServed($0))
        }
    }

    private static func emptyIfNotServed<Value>(
        _ result: Result<[TopicPartition: Value], ClientError>
    ) -> Result<[TopicPartition: Value], ClientError> {
        result.flatMapError { $0.isNotServed ? .success([:]) : .failure($0) }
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
