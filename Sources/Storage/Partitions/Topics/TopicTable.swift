public import MartletBytes
import MartletConfiguration
public import MartletKafkaProtocol
import MartletMetadata
import MartletReplication

/// The topics of one shard, by name and by id, and where their partitions are served.
public final class TopicTable {
    public let nodeID: NodeID
    private let shard: ShardIndex
    private var byName: [Name: TopicEntry] = [:]
    private var byID: [UUID: TopicEntry] = [:]
    /// Partitions of all topics, wherever they are served.
    public private(set) var partitionCount = 0

    init(nodeID: NodeID, shard: ShardIndex) {
        self.nodeID = nodeID
        self.shard = shard
    }

    /// A name that no topic can have is not hashed: a request may have it looked up for each of thousands of
    /// partitions.
    public subscript(name: String) -> TopicEntry? {
        name.utf8.count <= TopicName.maximumLength ? byName[Name(name)] : nil
    }
    public subscript(id: UUID) -> TopicEntry? { byID[id] }
    public var count: Int { byID.count }
    public var entries: some Sequence<TopicEntry> { byID.values }

    /// The partitions whose logs are open on this shard.
    public var hosted: some Sequence<HostedPartition> {
        byID.values.lazy.flatMap { topic in topic.partitions.indices.compactMap { topic.partitions[$0].hosted } }
    }

    /// Those of `hosted` whose topics are compacted.
    var compacted: [HostedPartition] {
        let topics = byID.values.filter { $0.configuration.cleanupPolicy.contains(.compact) }
        return topics.flatMap { $0.partitions.compactMap(\.hosted) }
    }

    /// Visits `hosted`, several times faster than a loop in another module.
    public func forEachHosted(_ body: (HostedPartition) -> Void) {
        for topic in byID.values {
            for route in topic.partitions { if let hosted = route.hosted { body(hosted) } }
        }
    }

    /// The partition, where its log is open on this shard.
    public func hosted(_ topicID: UUID, _ partition: Int32) -> HostedPartition? {
        byID[topicID]?.route(partition)?.hosted
    }

    /// Routes a request that only the partition's leader serves.
    public func destination(_ entry: TopicEntry, _ partition: Int32) -> RequestDestination {
        guard let route = entry.route(partition) else { return .nobody(.unknownTopicOrPartition) }
        if let hosted = route.hosted, hosted.replica.isLeader { return .here(hosted) }
        if route.leader != nodeID { return .broker(route.leader, leaderEpoch: route.leaderEpoch) }
        return route.shard == shard ? .nobody(route.refusal) : .shard(route.shard)
    }

    /// Routes a request that any replica of the partition serves.
    public func replicaDestination(_ entry: TopicEntry, _ partition: Int32) -> RequestDestination {
        guard let route = entry.route(partition) else { return .nobody(.unknownTopicOrPartition) }
        if let hosted = route.hosted { return .here(hosted) }
        guard route.state.replicas.contains(nodeID) else { return .nobody(.notLeaderOrFollower) }
        return route.shard == shard ? .nobody(route.refusal) : .shard(route.shard)
    }

    /// The partition if this shard has it; otherwise the error for clients.
    ///
    /// - Parameter mustLead: whether only the leader can respond.
    public func served(
        _ topicID: UUID, _ partition: Int32, mustLead: Bool = true
    ) -> Result<HostedPartition, NotServed> {
        let route = byID[topicID]?.route(partition)
        if let hosted = route?.hosted, hosted.replica.isLeader || !mustLead { return .success(hosted) }
        return .failure(NotServed(error: route?.refusal ?? .notLeaderOrFollower))
    }

    func insert(_ entry: TopicEntry) {
        byName[Name(entry.name)] = entry
        byID[entry.id] = entry
        partitionCount += entry.partitions.count
    }

    /// Adds the topic's next partition.
    func append(_ route: PartitionRoute, to entry: TopicEntry) {
        entry.partitions.append(route)
        partitionCount += 1
    }

    func remove(_ id: UUID) -> TopicEntry? {
        guard let entry = byID.removeValue(forKey: id) else { return nil }
        if self[entry.name] === entry { byName.removeValue(forKey: Name(entry.name)) }
        partitionCount -= entry.partitions.count
        entry.isDeleted = true
        return entry
    }
}

/// Why a client cannot have a partition.
public struct NotServed: Error, Sendable {
    public let error: ErrorCode
}

/// The topics that one connection named last: a producer names the same few in every request, and comparing bytes is
/// cheaper than making and hashing a string.
public struct RecentTopics {
    private var entries: [TopicEntry] = []
    private var next = 0
    private static let capacity = 8

    public init() {}

    public mutating func entry(named bytes: UnsafeRawBufferPointer, in table: TopicTable) -> TopicEntry? {
        for entry in entries where !entry.isDeleted && RecentTopics.same(entry.nameBytes, bytes) { return entry }
        guard let name = String(validating: bytes, as: UTF8.self), let entry = table[name] else { return nil }
        remember(entry)
        return entry
    }

    public mutating func entry(_ name: Name, in table: TopicTable) -> TopicEntry? {
        var text = name.text
        return text.withUTF8 { entry(named: UnsafeRawBufferPointer($0), in: table) }
    }

    public mutating func entry(_ id: UUID, in table: TopicTable) -> TopicEntry? {
        for entry in entries where entry.id == id && !entry.isDeleted { return entry }
        guard let entry = table[id] else { return nil }
        remember(entry)
        return entry
    }

    private mutating func remember(_ entry: TopicEntry) {
        if entries.count < RecentTopics.capacity {
            entries.append(entry)
        } else {
            entries[next] = entry
            next = (next + 1) % RecentTopics.capacity
        }
    }

    private static func same(_ name: [UInt8], _ bytes: UnsafeRawBufferPointer) -> Bool {
        name.count == bytes.count && name.withUnsafeBytes { $0.elementsEqual(bytes) }
    }
}
