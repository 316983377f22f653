public import MartletBytes
public import MartletKafkaProtocol

/// Names a partition as the client does: by topic id from Fetch v13 on (then `name` is empty), by name before.
public struct FetchKey: Hashable, Sendable {
    public var topicID: UUID
    public var name: Name
    public var partition: Int32
    public var isByID: Bool

    @inlinable
    public init(topicID: UUID, name: Name, partition: Int32, isByID: Bool) {
        self.topicID = topicID
        self.name = name
        self.partition = partition
        self.isByID = isByID
    }

    /// Whether both are partitions of one topic, as the client names it.
    @inlinable
    public func isSameTopic(as other: FetchKey) -> Bool {
        isByID == other.isByID && (isByID ? topicID == other.topicID : name == other.name)
    }

    @inlinable
    public static func == (left: FetchKey, right: FetchKey) -> Bool {
        left.partition == right.partition && left.isSameTopic(as: right)
    }

    public func hash(into hasher: inout Hasher) { hasher.combine(_rawHashValue(seed: 0)) }

    /// See `TopicIDPartition._rawHashValue(seed:)`.
    public func _rawHashValue(seed: Int) -> Int {
        let topic = isByID ? topicID : UUID(high: 0, low: UInt64(truncatingIfNeeded: name.hashValue))
        return TopicIDPartition(topicID: topic, partition: partition)._rawHashValue(seed: seed)
    }
}

/// One partition of a fetch request.
public struct FetchTarget: Sendable {
    public var key: FetchKey
    /// As given in the request.
    public var wanted: FetchPartition

    @inlinable
    public init(key: FetchKey, wanted: FetchPartition) {
        self.key = key
        self.wanted = wanted
    }

    /// About what a fetch session keeps in memory for a partition, without its topic's name: a `FetchInterest`, and its
    /// entries in the session's tables. `FetchSessionCacheTests` compares it with their sizes.
    public static let fixedMemoryBytes = 368

    /// The same with the topic's name.
    public var memoryBytes: Int { Self.fixedMemoryBytes + key.name.text.utf8.count }
}

/// How a fetch reads.
public struct FetchOptions: Sendable {
    /// Of the fetch request.
    public var version: Int16
    /// Whether transactions that are not decided yet, and those that were aborted, are hidden.
    public var readsCommitted: Bool
    /// Negative for a consumer.
    public var replicaID: Int32
    /// The epoch of the follower's registration.
    public var replicaEpoch: BrokerEpoch

    public init(
        version: Int16, readsCommitted: Bool, replicaID: Int32 = -1, replicaEpoch: BrokerEpoch = .unknown
    ) {
        self.replicaEpoch = replicaEpoch
        self.version = version
        self.readsCommitted = readsCommitted
        self.replicaID = replicaID
    }
}
