public import FoundationEssentials
public import MartletClient

/// One instance of a stream application. Instances with the same id share the partitions of the inputs.
///
/// It processes one record at a time. To use more processors, run more instances, each with its own state directory.
public struct StreamsApplication: Sendable {
    /// What is promised for each input record, over crashes and rebalances.
    public enum Guarantee: Sendable {
        /// Its outputs, its changes of the state and its offset are committed in one transaction.
        case exactlyOnce
        /// No transactions are used, so after a failure a record may have its outputs twice. It is only for topologies without
        /// a store, since state could be lost.
        case atLeastOnce
    }

    /// How an instance runs. The client's configuration has the settings of its producer and its consumer.
    public struct Configuration: Sendable {
        /// Names the consumer group and the internal topics: `application.id`.
        public var id: String
        /// Where this instance keeps its copy of the state. It is created if it is missing. No two instances may share one.
        public var stateDirectory: String
        /// By default exactly once, unlike in Kafka Streams: `processing.guarantee`.
        public var guarantee = Guarantee.exactlyOnce
        /// By default the application stops.
        public var errorPolicy = ErrorPolicy.stop
        /// By default a late record goes to the topic `ID-late`.
        public var latePolicy = LatePolicy.writeToTopic
        /// How long a record waits for older ones that producers have yet to write to other partitions, by default 100 ms:
        /// `max.task.idle.ms`. It applies where partitions meet before a store: in a join, a merge or a repartitioning.
        public var inputDelay = Duration.milliseconds(100)
        /// How often results are committed, and so become visible, by default every 100 ms: `commit.interval.ms`.
        public var commitInterval = Duration.milliseconds(100)
        /// A killed instance holds up readers of its outputs for at most this long, by default 10 s:
        /// `transaction.timeout.ms`.
        public var transactionTimeout = Duration.seconds(10)
        /// How much of the state is kept in memory, by default 64 MiB. The rest is read from the disk. Results that wait
        /// for their commit take up to a quarter of this on top.
        public var cacheBytes = 64 << 20
        /// An output whose event time is further in the future fails its record. The default of 1 hour is that of a topic's
        /// `message.timestamp.after.max.ms`. Raise the limits of the output topics before you raise this one.
        public var maximumTimeAhead = Duration.seconds(3_600)
        /// After an error that may pass, the instance starts again. If that has gone on for this long without a commit,
        /// ``StreamsApplication/run()`` throws the last error. By default 1 hour.
        public var restartTimeout = Duration.seconds(3_600)
        /// Of the internal topics. Nil is the broker's default: `replication.factor`.
        public var replicationFactor: Int?

        public init(id: String, stateDirectory: String) {
            self.id = id
            self.stateDirectory = stateDirectory
        }
    }

    private let worker: Worker

    /// Checks the topology. Nothing is read or written before ``run()``.
    ///
    /// - Throws: a ``StreamsError`` with the code `invalidTopology`.
    public init(_ topology: Topology, client: KafkaClient, configuration: Configuration) throws {
        guard (.milliseconds(1)...Duration.seconds(3_600)).contains(configuration.commitInterval),
            configuration.cacheBytes >= 4
        else {
            throw StreamsError(
                .invalidTopology, "commitInterval must be between 1 ms and 1 hour, and cacheBytes at least 4")
        }
        guard (.zero...Duration.seconds(3_600)).contains(configuration.inputDelay) else {
            throw StreamsError(.invalidTopology, "inputDelay must be between 0 and 1 hour")
        }
        worker = try Worker(topology: topology, client: client, configuration: configuration)
    }

    /// Creates the internal topics, and processes records until ``finish()`` is called or the task is cancelled.
    ///
    /// It waits for brokers that are away, and joins its group again after it was fenced. After a cancellation, what was
    /// not committed is processed again at the next start.
    ///
    /// - Throws: a ``StreamsError``; a `KafkaError` that does not pass, such as `authorization`, or that has
    ///   outlasted ``Configuration/restartTimeout``; `CancellationError`.
    public func run() async throws { try await worker.run() }

    /// Makes ``run()`` commit, save the state, leave the group and return. Any thread may call it.
    ///
    /// It waits at most the client's `closeTimeout` for brokers that are away. What is not committed then is processed again
    /// at the next start.
    public func finish() { worker.finish() }

    /// Returns the committed value of a key, or nil if it has none.
    ///
    /// An instance has only the keys of its own partitions. For a key that it does not find, it asks the client's
    /// partitioner whether that is one of them. This is right if the store and its input encode keys alike.
    ///
    /// - Throws: `keyNotAvailable` if this instance lacks that partition; `invalidTopology` if there is no such store.
    public func value<Key, Value>(for key: Key, in store: Store<Key, Value>) async throws -> Value? {
        try await worker.queryValue(for: key, in: store)
    }

    /// Returns the committed results of a key's open windows, the earliest first.
    ///
    /// It looks up each window that may be open, and no record is processed meanwhile. If the grace spans thousands of
    /// windows, limit the search with `start`, which leaves out those that have ended by then.
    /// The windows of records from the future are left out too.
    ///
    /// - Throws: as ``value(for:in:)``.
    public func windows<Key, Value>(for key: Key, in store: WindowStore<Key, Value>, from start: Date? = nil)
        async throws
        -> [(window: Windowed<Key>, value: Value)]
    {
        try await worker.queryWindows(for: key, in: store, from: start)
    }

    /// Returns the committed results of a key's open sessions, the earliest first.
    ///
    /// - Throws: as ``value(for:in:)``.
    public func sessions<Key, Value>(for key: Key, in store: SessionStore<Key, Value>) async throws
        -> [(window: Windowed<Key>, value: Value)]
    {
        try await worker.querySessions(for: key, in: store)
    }
}
