import MartletNetworking

/// How a member of a group behaves. Defaults are those of Kafka's own consumer, where it has the same.
public struct GroupConsumerConfiguration: Sendable {
    public var group: String
    /// Whether the coordinator assigns the partitions (KIP-848), and not a member: `group.protocol=consumer`.
    public var usesConsumerProtocol = false
    /// The first subscription. `GroupConsumer.subscribe` changes it.
    public var topics: [String]
    /// Makes the member static (KIP-345): `group.instance.id`.
    public var instanceID: String?
    /// For the classic protocol: `partition.assignment.strategy`.
    public var classicAssignor = ClassicAssignor.range
    /// For the consumer protocol: `group.remote.assignor`. Nil leaves the choice to the broker.
    public var serverAssignor: String?
    /// A member without a heartbeat for this long is removed: `session.timeout.ms`.
    public var sessionTimeout = Interval.seconds(45)
    /// For how long a rebalance waits for a member that has to give up its partitions.
    public var rebalanceTimeout = Interval.seconds(60)
    /// `heartbeat.interval.ms`.
    public var heartbeatInterval = Interval.seconds(3)
    /// How far it has come is stored so often.
    public var commitInterval = Interval.seconds(1)
    /// Where to begin in a partition that the group has no offset of; nil makes that an error.
    public var start: StartPosition? = .latest
    /// Whether the member commits by itself: what was processed, and the end at which it begins a partition.
    package var commitsOffsets = true
    /// Whether a start at the beginning or at a time is committed too, as Java's consumer does. A member with a later `start`
    /// would otherwise skip the partitions of which this member has processed nothing.
    package var commitsAnyStart = false
    public var fetching = ConsumerConfiguration()

    /// Leaves time within the session to find the successor of a coordinator that hangs.
    var heartbeatTimeout: Interval { .nanoseconds(sessionTimeout.nanoseconds / 3) }

    public init(group: String, topics: [String]) {
        self.group = group
        self.topics = topics
    }
}
