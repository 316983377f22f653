import MartletBytes
import MartletKafkaMessages
import MartletMetadata

/// Why the members of a streams group do not get their tasks, or have to end.
public struct StreamsStatus: Error {
    /// The numbers of KIP-1071.
    public enum Code: Int8, Sendable {
        case missingSourceTopics = 1
        case incorrectlyPartitionedTopics
        case missingInternalTopics
        case shutdownApplication
        case assignmentDelayed
        case missingClientTags
    }

    let code: Code
    let detail: String
}

/// A topology with the partition counts that follow from the topics that exist.
struct ConfiguredTopology {
    /// How often partitions may be read beyond their first reader, in all subtopologies together.
    ///
    /// A shard stores an assignment in time that is linear in its tasks. Without this limit, one request could name a topic of 500 partitions
    /// in 1,000 subtopologies, and cause half a million tasks. Kafka Streams reads each topic in only one subtopology.
    static let maximumRepeatedInputs = 5_000

    let topology: StreamsTopology
    /// nil if all topics are as they have to be.
    private(set) var status: StreamsStatus?
    /// By topic, as far as they are known.
    private(set) var partitionCounts: [String: Int32] = [:]
    /// The internal topics that have to be created.
    private(set) var missing: [CreateTopicsRequest.CreatableTopic] = []

    init(topology: StreamsTopology, topics: TopicsImage) {
        self.topology = topology
        do throws(StreamsStatus) {
            try countSources(topics)
            partitionCounts.merge(Self.repartitionCounts(topology) { partitionCounts[$0] } ?? [:]) { source, _ in source
            }
            try enforceCopartitioning()
            try checkRepeatedInputs()
            let inputs = Set(partitionCounts.keys)
            for subtopology in topology.subtopologies {
                let count = taskCount(of: subtopology)
                // A source topic may serve as a changelog.
                for topic in subtopology.stateChangelogTopics where !inputs.contains(topic.name) {
                    partitionCounts[topic.name] = max(partitionCounts[topic.name] ?? 0, count)
                }
            }
            try compareInternalTopics(with: topics)
        } catch {
            status = error
        }
    }

    /// The number of active tasks.
    var taskCount: Int { topology.subtopologies.reduce(0) { $0 + Int(taskCount(of: $1)) } }

    func taskCount(of subtopology: StreamsTopology.Subtopology) -> Int32 {
        subtopology.inputs.compactMap { partitionCounts[$0] }.max() ?? 0
    }

    /// A repartition topic without a count of its own gets the largest one of the inputs that feed it. nil if one gets none.
    static func repartitionCounts(_ topology: StreamsTopology, source: (String) -> Int32?) -> [String: Int32]? {
        var counts: [String: Int32] = [:]
        var readers: [String: [Int]] = [:]
        var seeds: [(count: Int32, subtopology: Int)] = []
        for (index, subtopology) in topology.subtopologies.enumerated() {
            for topic in subtopology.repartitionSourceTopics {
                readers[topic.name, default: []].append(index)
                if topic.partitions > 0 { counts[topic.name] = topic.partitions }
            }
            seeds += subtopology.sourceTopics.compactMap(source).map { ($0, index) }
        }
        for (topic, count) in counts { seeds += readers[topic, default: []].map { (count, $0) } }
        // The largest counts spread first, so that the first one to arrive is the right one.
        var visited: Set<Int> = []
        for seed in seeds.sorted(by: >) {
            var pending = [seed.subtopology]
            while let index = pending.popLast() {
                guard !visited.contains(index) else { continue }
                visited.insert(index)
                for sink in topology.subtopologies[index].repartitionSinkTopics where counts[sink] == nil {
                    counts[sink] = seed.count
                    pending += readers[sink] ?? []
                }
            }
        }
        return readers.keys.allSatisfy { counts[$0] != nil } ? counts : nil
    }

    private mutating func countSources(_ topics: TopicsImage) throws(StreamsStatus) {
        let sources = Set(topology.subtopologies.flatMap(\.sourceTopics))
        for name in sources { partitionCounts[name] = topics[name].map { Int32(clamping: $0.partitions.count) } }
        let absent = sources.subtracting(partitionCounts.keys)
        guard absent.isEmpty else {
            throw StreamsStatus(code: .missingSourceTopics, detail: "Source topics \(Self.list(absent)) are missing.")
        }
    }

    private mutating func enforceCopartitioning() throws(StreamsStatus) {
        for subtopology in topology.subtopologies {
            for group in subtopology.copartitionGroups {
                let repartitioned = group.repartitionSourceTopics.map { subtopology.repartitionSourceTopics[Int($0)] }
                let fixed =
                    group.sourceTopics.map { subtopology.sourceTopics[Int($0)] }
                    + repartitioned.filter { $0.partitions > 0 }.map(\.name)
                let counts = Set(fixed.compactMap { partitionCounts[$0] })
                guard counts.count <= 1 else {
                    throw StreamsStatus(
                        code: .incorrectlyPartitionedTopics,
                        detail: "Topics \(Self.list(fixed)) do not have the same number of partitions.")
                }
                let count = counts.first ?? repartitioned.compactMap { partitionCounts[$0.name] }.max()
                for topic in repartitioned { partitionCounts[topic.name] = count }
            }
        }
    }

    private func checkRepeatedInputs() throws(StreamsStatus) {
        var seen: Set<String> = []
        var repeated = 0
        for topic in topology.subtopologies.flatMap(\.inputs) {
            if seen.contains(topic) { repeated += Int(partitionCounts[topic] ?? 0) }
            seen.insert(topic)
        }
        guard repeated > Self.maximumRepeatedInputs else { return }
        throw StreamsStatus(
            code: .incorrectlyPartitionedTopics,
            detail: "Subtopologies read \(repeated) partitions that another one reads too. "
                + "The limit is \(Self.maximumRepeatedInputs).")
    }

    private mutating func compareInternalTopics(with topics: TopicsImage) throws(StreamsStatus) {
        var absent: [String: CreateTopicsRequest.CreatableTopic] = [:]
        for topic in topology.subtopologies.flatMap({ $0.repartitionSourceTopics + $0.stateChangelogTopics }) {
            let expected = partitionCounts[topic.name] ?? 0
            switch topics[topic.name]?.partitions.count {
            case nil: absent[topic.name] = .init(topic, partitions: expected)
            case Int(expected): break
            case let found?:
                throw StreamsStatus(
                    code: .incorrectlyPartitionedTopics,
                    detail:
                        "Existing topic \(topic.name) has different number of partitions: expected \(expected), found \(found)"
                )
            }
        }
        missing = absent.values.sorted { $0.name < $1.name }
        guard absent.isEmpty else {
            throw StreamsStatus(
                code: .missingInternalTopics, detail: "Internal topics are missing: \(Self.list(absent.keys))")
        }
    }

    private static func list(_ names: some Collection<String>) -> String {
        names.sorted().prefix(10).joined(separator: ", ") + (names.count > 10 ? " and \(names.count - 10) more" : "")
    }
}

extension CreateTopicsRequest.CreatableTopic {
    fileprivate init(_ topic: StreamsGroupHeartbeatRequest.TopicInfo, partitions: Int32) {
        self.init(
            name: topic.name, numPartitions: partitions,
            replicationFactor: topic.replicationFactor == 0 ? -1 : topic.replicationFactor)
        configs = topic.topicConfigs.map {
            CreateTopicsRequest.CreatableTopicConfig(name: $0.key, value: $0.value)
        }
    }
}
