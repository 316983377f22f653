import MartletBytes
import MartletKafkaConnections
import MartletKafkaProtocol

/// The client's view of a cluster: its brokers, topics and partition leaders.
public struct ClusterMetadata: Sendable {
    public struct Broker: Sendable, Equatable {
        public let nodeId: Int32
        public let endpoint: BrokerAddress
        public let rack: String?
    }

    public struct Partition: Sendable, Equatable {
        public let index: Int32
        /// Nil while there is none.
        public var leader: Int32?
        public var leaderEpoch: Int32
        public var replicas: [Int32]
        public var inSyncReplicas: [Int32]
        public var offlineReplicas: [Int32]
        public var errorCode: ErrorCode
        /// The start and the end of each range of offsets that a restore has left empty.
        package var skippedBounds: [Int64] = []
        /// Its `min.insync.replicas`, if that is above the topic's because nobody has set one; otherwise 0.
        var ownMinimumInSync = 0

        /// The leader epoch; nil if no other replica could have led.
        package var epochAmongReplicas: Int32? { replicas.count > 1 ? leaderEpoch : nil }

        /// Its `min.insync.replicas`, given the value that brokers describe for its topic.
        package func minimumInSync(ofTopic minimum: Int) -> Int { max(minimum, ownMinimumInSync) }
    }

    public struct Topic: Sendable, Equatable {
        public let name: String
        /// Zero from brokers that have no topic ids.
        public let id: UUID
        public let isInternal: Bool
        /// By index.
        public var partitions: [Partition]
        /// The id of the deleted topic that this restored one continues; zero if there is none.
        package var formerID = UUID.zero
    }

    public private(set) var clusterId: String?
    /// The broker to send administration to; any can take it.
    public private(set) var controllerId: Int32?
    public private(set) var brokers: [Int32: Broker] = [:]
    public private(set) var topics: [String: Topic] = [:]
    /// Why a topic that was requested is not known.
    public private(set) var topicErrors: [String: ErrorCode] = [:]
    private var names: [UUID: String] = [:]
    /// Responses that were taken in.
    private(set) var responseCount = 0
    /// The last of them that spoke of a topic, whether or not it knew it.
    private var lastResponses: [String: Int] = [:]

    public init() {}

    /// The name of a topic by its id.
    public func topicName(_ id: UUID) -> String? { names[id] }

    /// Whether a response spoke of a topic after there had been `count` of them.
    func hasSpoken(of topic: String, since count: Int) -> Bool { lastResponses[topic, default: 0] > count }

    public func partition(_ partition: TopicPartition) -> Partition? {
        topics[partition.topic]?.partition(partition.partition)
    }

    /// The leader of a partition, if it and its address are known.
    public func leader(of partition: TopicPartition) -> Broker? {
        self.partition(partition)?.leader.flatMap { brokers[$0] }
    }

    /// Applies a response. Topics that it does not mention stay as they are.
    mutating func update(with response: MetadataResponse) {
        responseCount += 1
        clusterId = response.clusterId ?? clusterId
        controllerId = response.controllerId >= 0 ? response.controllerId : nil
        brokers = [:]
        for broker in response.brokers {
            guard let port = UInt16(exactly: broker.port), !broker.host.isEmpty else { continue }
            brokers[broker.nodeId] = Broker(
                nodeId: broker.nodeId, endpoint: BrokerAddress(host: broker.host, port: port), rack: broker.rack)
        }
        for topic in response.topics {
            guard let name = topic.name else { continue }
            lastResponses[name] = responseCount
            update(name, with: topic)
        }
    }

    private mutating func update(_ name: String, with topic: MetadataResponse.MetadataResponseTopic) {
        let known = topics[name]
        guard topic.errorCode == .none else {
            let error = topic.errorCode
            topicErrors[name] = error
            if error == .unknownTopicOrPartition, let known {
                topics[name] = nil
                names[known.id] = nil
            }
            return
        }
        topicErrors[name] = nil
        if let known, known.id != topic.topicId { names[known.id] = nil }
        if !topic.topicId.isZero { names[topic.topicId] = name }
        // A lagging broker may report a stale leader; within one topic id the epochs reveal that.
        let same = known?.id == topic.topicId ? known : nil
        let partitions = topic.partitions.map { partition in
            let fresh = Partition(partition)
            let earlier = same?.partition(fresh.index)
            if let earlier, fresh.leaderEpoch >= 0, fresh.leaderEpoch < earlier.leaderEpoch { return earlier }
            return fresh
        }
        topics[name] = Topic(
            name: name, id: topic.topicId, isInternal: topic.isInternal,
            partitions: partitions.sorted { $0.index < $1.index }, formerID: topic.formerTopicId)
    }

    /// Applies a new leader that a produce or fetch response named (KIP-951).
    ///
    /// - Returns: whether anything has changed.
    mutating func update(_ partition: TopicPartition, leader: Int32, leaderEpoch: Int32) -> Bool {
        guard leader >= 0,
            let index = topics[partition.topic]?.partitions.firstIndex(where: { $0.index == partition.partition }),
            let known = topics[partition.topic]?.partitions[index], leaderEpoch > known.leaderEpoch
        else { return false }
        topics[partition.topic]?.partitions[index].leader = leader
        topics[partition.topic]?.partitions[index].leaderEpoch = leaderEpoch
        return true
    }

    /// Forgets a partition's leader if it is that of `epoch`, so that the next response may have an earlier epoch.
    mutating func forgetLeader(of partition: TopicPartition, inEpoch epoch: Int32) {
        guard self.partition(partition)?.leaderEpoch == epoch,
            let index = topics[partition.topic]?.partitions.firstIndex(where: { $0.index == partition.partition })
        else { return }
        topics[partition.topic]?.partitions[index].leader = nil
        topics[partition.topic]?.partitions[index].leaderEpoch = -1
    }

    /// Forgets a topic, after it was deleted for instance.
    mutating func forget(topic name: String) {
        if let known = topics.removeValue(forKey: name) { names[known.id] = nil }
        topicErrors[name] = nil
        lastResponses[name] = nil
    }
}

extension ClusterMetadata.Partition {
    init(_ partition: MetadataResponse.MetadataResponsePartition) {
        index = partition.partitionIndex
        leader = partition.leaderId >= 0 ? partition.leaderId : nil
        leaderEpoch = partition.leaderEpoch
        replicas = partition.replicaNodes
        inSyncReplicas = partition.isrNodes
        offlineReplicas = partition.offlineReplicas
        errorCode = partition.errorCode
        skippedBounds = partition.skippedOffsets
        ownMinimumInSync = Int(partition.minInSyncReplicas)
    }
}

extension ClusterMetadata.Topic {
    fileprivate func partition(_ index: Int32) -> ClusterMetadata.Partition? {
        if partitions.indices.contains(Int(index)), partitions[Int(index)].index == index {
            return partitions[Int(index)]
        }
        return partitions.first { $0.index == index }
    }
}
