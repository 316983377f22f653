import KafkaClientCore
import Runtime

extension KafkaConsumer {
    /// What a consumer reads.
    public enum Subscription: Sendable {
        /// Its share of the topics' partitions, from the group's committed offsets. It waits for topics that do not exist yet.
        case group(String, topics: [String])
        /// All partitions of the topics, without a group. Without `untilEnd`, those that are added later are read from their start.
        ///
        /// With `untilEnd` the sequences end after what was written before the consumer started. They wait for the transactions that
        /// were open then.
        case topics([String], untilEnd: Bool = false)
        /// These partitions, without a group. `untilEnd` is as for ``topics(_:untilEnd:)``.
        case partitions([TopicPartition], untilEnd: Bool = false)
    }

    /// Who assigns a group's partitions.
    public enum GroupProtocol: CaseIterable, Sendable {
        /// A member, by the range assignor. In each rebalance all members give up all partitions.
        case classic
        /// The broker (KIP-848), from Kafka 4.0 on. Only the partitions that move are given up.
        case consumer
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
        /// Whether processed records are committed without a call, by default true: `enable.auto.commit`.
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
            if case .offset(..<0)? = start { throw KafkaError(.invalidArgument, "an offset must not be negative") }
            var core = ConsumerConfiguration()
            (core.isolationLevel, core.offsetReset, core.failureBackoff) = (
                isolation.core, offsetReset?.core, .seconds(1)
            )
            (core.minimumBytes, core.maximumBytes) = (Int32(clamping: fetchMinimumBytes), Int32(fetchBytes))
            core.resumesAfterTruncation = offsetReset != nil
            core.partitionMaximumBytes = Int32(clamping: partitionFetchBytes)
            core.maximumWait = try fetchWait.interval("fetchWait", minimum: .zero)
            return core
        }

        func checked(group: String, topics: [String]) throws(KafkaError) -> GroupConsumerConfiguration {
            try require(id: group, "the name of a group")
            try require(!topics.isEmpty, "a member of a group needs a topic")
            for topic in topics { try require(topic: topic) }
            try require(heartbeatInterval < sessionTimeout, "heartbeatInterval must be shorter than sessionTimeout")
            var core = GroupConsumerConfiguration(group: group, topics: Set(topics).sorted())
            (core.usesConsumerProtocol, core.start, core.fetching) = (
                groupProtocol == .consumer, start?.core, try checked()
            )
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
