import MartletBytes
import MartletCoordination
import MartletKafkaMessages
import MartletKafkaProtocol
import MartletMetadata

/// The topics that the subtopologies of a streams application read and write (KIP-1071).
struct StreamsTopology: Sendable, Equatable {
    typealias Subtopology = StreamsGroupHeartbeatRequest.Subtopology

    static let maximumSubtopologies = 1_000

    let epoch: Int32
    /// Ordered by id.
    let subtopologies: [Subtopology]
    /// nil if a text is too long.
    let stored: [UInt8]?
    private let indexes: [Name: Int]
    /// By topic, the index of the first subtopology that reads it.
    private var readers: [String: Int] = [:]

    init(_ topology: StreamsGroupHeartbeatRequest.Topology) {
        epoch = topology.epoch
        subtopologies = topology.subtopologies.sorted { Name($0.subtopologyId) < Name($1.subtopologyId) }
        indexes = Dictionary(subtopologies.enumerated().map { (Name($1.subtopologyId), $0) }) { first, _ in first }
        var request = StreamsGroupHeartbeatRequest()
        request.topology = topology
        request.topology?.subtopologies = subtopologies
        stored = try? request.stored(behind: 0, version: 0)
        for (index, subtopology) in subtopologies.enumerated() {
            for topic in subtopology.inputs where readers[topic] == nil { readers[topic] = index }
        }
    }

    init?(stored bytes: [UInt8]) {
        guard let topology = StreamsGroupHeartbeatRequest(stored: bytes)?.topology else { return nil }
        self.init(topology)
    }

    static func == (left: Self, right: Self) -> Bool { left.stored == right.stored }

    func index(of id: String) -> Int? { indexes[Name(id)] }

    func activeTasks(reading topic: String) -> UUID? {
        readers[topic].map { UUID(subtopology: $0) }
    }

    /// The active or the standby tasks of an assignment.
    func tasks(in assigned: PartitionSet, areStandby: Bool) -> [(subtopology: Subtopology, partitions: [Int32])] {
        assigned.ordered.filter {
            $0.topic.isOfStandbyTasks == areStandby && subtopologies.indices.contains($0.topic.subtopology)
        }
        .map { (subtopologies[$0.topic.subtopology], $0.partitions) }
    }

    /// What is wrong with it, whichever topics exist.
    var problem: String? {
        guard subtopologies.count <= Self.maximumSubtopologies else {
            return "A topology has at most \(Self.maximumSubtopologies) subtopologies."
        }
        guard indexes.count == subtopologies.count, stored != nil else {
            return "The ids of subtopologies must be unique, and not too long."
        }
        return subtopologies.lazy.compactMap(\.problem).first
            ?? (ConfiguredTopology.repartitionCounts(self) { _ in 1 } == nil
                ? "A repartition topic is never written, or only in a loop." : nil)
    }
}

extension StreamsTopology.Subtopology {
    var inputs: [String] { sourceTopics + repartitionSourceTopics.map(\.name) }
    /// All that it reads or writes, but for the application's output.
    public var topics: [String] { inputs + repartitionSinkTopics + stateChangelogTopics.map(\.name) }

    fileprivate var problem: String? {
        if inputs.isEmpty { return "Subtopology \(subtopologyId) has no source topic." }
        if let name = topics.first(where: { TopicName.isInternal($0) || TopicName.problem(with: $0) != nil }) {
            return "A topology cannot have the topic \(name.prefix(300))."
        }
        if let topic = stateChangelogTopics.first(where: { $0.partitions != 0 }) {
            return "Changelog topic \(topic.name) must have an undefined partition count."
        }
        let isInRange = copartitionGroups.allSatisfy {
            $0.sourceTopics.allSatisfy { sourceTopics.indices.contains(Int($0)) }
                && $0.repartitionSourceTopics.allSatisfy { repartitionSourceTopics.indices.contains(Int($0)) }
        }
        return isInRange
            ? nil : "A copartition group of subtopology \(subtopologyId) names a topic that it does not have."
    }
}

/// Tasks are assigned as partitions are. The active tasks of a subtopology, and its standby tasks, each take the place of a topic.
extension UUID {
    init(subtopology index: Int, areStandby: Bool = false) { self.init(high: areStandby ? 2 : 1, low: UInt64(index)) }

    var subtopology: Int { Int(clamping: low) }
    var isOfStandbyTasks: Bool { high == 2 }
}

extension TopicIDPartition {
    var activeTask: Self { Self(topicID: UUID(subtopology: topicID.subtopology), partition: partition) }
    var standbyTask: Self {
        Self(topicID: UUID(subtopology: topicID.subtopology, areStandby: true), partition: partition)
    }
}
