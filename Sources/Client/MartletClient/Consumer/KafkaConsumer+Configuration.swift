import MartletKafkaClientCore
import MartletNetworking

extension KafkaConsumer {
    /// What a consumer reads.
    public enum Subscription: Sendable {
        /// Its share of the topics' partitions, from the group's committed offsets. It waits for topics that do not exist yet.
        case group(String, topics: [String])
        /// As ``group(_:topics:)``, for all topics whose whole name matches a regular expression in Swift's syntax.
        ///
        /// Internal topics never match. A new topic is found within ``Configuration/topicDiscoveryInterval``, and is read
        /// from its start.
        case groupMatching(String, pattern: String)
        /// All partitions of the topics, without a group. Without `untilEnd`, those that are added later are read from their start.
        ///
        /// With `untilEnd` the sequences end after what was written before the consumer started. They wait for the transactions that
        /// were open then. If a log loses its last records meanwhile, they throw `offsetOutOfRange`.
        case topics([String], untilEnd: Bool = false)
        /// These partitions, without a group. `untilEnd` is as for ``topics(_:untilEnd:)``.
        case partitions([TopicPartition], untilEnd: Bool = false)
    }

    /// Who assigns a group's partitions.
    public enum GroupProtocol: CaseIterable, Sendable {
        /// A member. In each rebalance all members give up all partitions, unless the assignor is `cooperativeSticky`.
        case classic
        /// The broker (KIP-848), from Kafka 4.0 on. Only the partitions that move are given up.
        case consumer
    }

    /// How a group divides its partitions. All members of a classic group need the same one.
    public enum Assignor: Sendable {
        /// Each member gets a run of each topic's partitions. Topics with equally many partitions are divided alike.
        case range
        /// The partitions of all topics are dealt to the members in turn. It needs the classic protocol.
        case roundRobin
        /// Members keep their partitions as far as the balance allows, and go on reading during a rebalance (KIP-429). It
        /// needs the classic protocol.
        case cooperativeSticky
        /// The broker spreads all partitions evenly, and moves few. It needs the consumer protocol.
        case uniform
    }

    /// What a consumer sees of transactions.
    public enum Isolation: Sendable {
        /// Only committed records.
        case readCommitted
        /// Also those of open and aborted transactions.
        case readUncommitted
    }

    /// How records are fetched and committed.
    public struct Configuration: Sendable {
        /// Where to begin without a committed offset, by default at the end; nil makes that an error: `auto.offset.reset`.
        public var start: Position? = .latest
        /// Where to go on if the next offset is not in the log, by default at the oldest record; nil makes that an error. Also
        /// `auto.offset.reset`.
        public var offsetReset: Position? = .earliest
        /// By default only committed records, unlike in Java: `isolation.level`.
        public var isolation = Isolation.readCommitted
        /// By default classic: `group.protocol`.
        public var groupProtocol = GroupProtocol.classic
        /// By default `range` for the classic protocol, and the broker's choice for the consumer protocol:
        /// `partition.assignment.strategy`, `group.remote.assignor`.
        public var assignor: Assignor?
        /// Makes the member static (KIP-345): `group.instance.id`. A process that restarts with the same id within
        /// ``sessionTimeout`` gets its partitions back without a rebalance. Until then nobody reads them.
        ///
        /// Each running process needs an id of its own. Of two with one id, one fails with `fenced`.
        public var instanceID: String?
        /// How often a subscription by pattern looks for new topics, by default every 10 s.
        public var topicDiscoveryInterval = Duration.seconds(10)
        /// Whether the records that are marked as processed are committed without a call, by default true:
        /// `enable.auto.commit`.
        public var commitsAutomatically = true
        /// By default 1 s: `auto.commit.interval.ms`.
        public var commitInterval = Duration.seconds(1)
        /// A member without contact loses its partitions after this time, by default 45 s: `session.timeout.ms`. With the consumer
        /// protocol the broker goes by a setting of its own.
        public var sessionTimeout = Duration.seconds(45)
        /// For the classic protocol, by default 3 s: `heartbeat.interval.ms`.
        public var heartbeatInterval = Duration.seconds(3)
        /// How long a rebalance waits for the record or batch in progress, by default 60 s: `max.poll.interval.ms`.
        public var rebalanceTimeout = Duration.seconds(60)
        /// By default 500: `max.poll.records`.
        public var maximumBatchRecords = 500
        /// A broker waits for this much, by default 1 byte: `fetch.min.bytes`.
        public var fetchMinimumBytes = 1
        /// It waits no longer than this, by default 500 ms: `fetch.max.wait.ms`.
        public var fetchWait = Duration.milliseconds(500)
        /// The size of a response, by default 4 MiB: `fetch.max.bytes`. Fetching stops while as much is unread.
        public var fetchBytes = 4 << 20
        /// One partition's share of that, by default 1 MiB: `max.partition.fetch.bytes`. A larger batch is fetched all the same.
        public var partitionFetchBytes = 1 << 20

        public init() {}

        func checked() throws(KafkaError) -> ConsumerConfiguration {
            try require(maximumBatchRecords > 0, "maximumBatchRecords must be positive")
            try require((1...128 << 20).contains(fetchBytes), "fetchBytes must be between 1 and 128 MiB")
            try require(
                partitionFetchBytes > 0 && fetchMinimumBytes >= 0,
                "partitionFetchBytes must be positive, and fetchMinimumBytes not negative")
            if case .offset? = offsetReset { throw KafkaError(.invalidArgument, "offsetReset cannot be an offset") }
            if case .offset(let offset)? = start { try require(offsets: [offset]) }
            var core = ConsumerConfiguration()
            core.isolationLevel = isolation.core
            core.offsetReset = offsetReset?.core
            core.failureBackoff = .seconds(1)
            core.minimumBytes = Int32(clamping: fetchMinimumBytes)
            core.maximumBytes = Int32(fetchBytes)
            core.usesFetchSessions = true
            core.resumesAfterTruncation = offsetReset != nil
            core.partitionMaximumBytes = Int32(clamping: partitionFetchBytes)
            core.maximumWait = try fetchWait.interval("fetchWait", minimum: .zero)
            return core
        }

        func checked(group: String, topics: [String]) throws(KafkaError) -> GroupConsumerConfiguration {
            try require(id: group, "the name of a group")
            if let instanceID { try require(id: instanceID, "instanceID") }
            for topic in topics { try require(topic: topic) }
            try require(heartbeatInterval < sessionTimeout, "heartbeatInterval must be shorter than sessionTimeout")
            var core = GroupConsumerConfiguration(group: group, topics: Set(topics).sorted())
            core.usesConsumerProtocol = groupProtocol == .consumer
            core.instanceID = instanceID
            core.start = start?.core
            core.fetching = try checked()
            switch (groupProtocol, assignor) {
            case (_, nil): break
            case (.classic, .range): core.classicAssignor = .range
            case (.classic, .roundRobin): core.classicAssignor = .roundRobin
            case (.classic, .cooperativeSticky): core.classicAssignor = .cooperativeSticky
            case (.consumer, .range): core.serverAssignor = "range"
            case (.consumer, .uniform): core.serverAssignor = "uniform"
            case (_, let other?):
                throw KafkaError(.invalidArgument, "the \(groupProtocol) protocol has no assignor \(other)")
            }
            core.commitInterval = try commitInterval.interval("commitInterval")
            core.sessionTimeout = try sessionTimeout.interval("sessionTimeout")
            core.heartbeatInterval = try heartbeatInterval.interval("heartbeatInterval")
            core.rebalanceTimeout = try rebalanceTimeout.interval("rebalanceTimeout")
            return core
        }
    }
}

extension KafkaConsumer.Isolation {
    var core: IsolationLevel { self == .readCommitted ? .readCommitted : .readUncommitted }
}
