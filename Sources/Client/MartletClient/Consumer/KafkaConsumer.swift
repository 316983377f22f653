import MartletBytes
import MartletKafkaClientCore

/// Reads records, alone or as a member of a group. It comes from ``KafkaClient/withConsumer(_:from:configuration:_:)``.
///
/// Reading a record never commits it. A record counts as processed when the handler of ``forEachRecord(_:)`` has returned,
/// when you have passed it to ``markProcessed(_:)``, or when a transaction has consumed it. See <doc:DeliveryGuarantees>.
///
/// All ways of reading are views of one stream, which one task at a time reads. Any task may make the other calls.
public struct KafkaConsumer: Sendable {
    let driver: DriverHandle<ConsumerDriver>
    let queue: Shared<RecordQueue>
    let isMember: Bool
    let commitsAutomatically: Bool
    let maximumBatchRecords: Int
    let partitionFetchBytes: Int
    private let isolation: Isolation

    init(on thread: ClientThread, source: ConsumerDriver.Source, configuration: Configuration) {
        let queue = Shared(RecordQueue(limit: configuration.fetchBytes))
        self.queue = queue
        driver = DriverHandle(on: thread) { ConsumerDriver($0, source: source, queue: queue) }
        isMember = if case .group = source { true } else { false }
        commitsAutomatically = configuration.commitsAutomatically
        maximumBatchRecords = configuration.maximumBatchRecords
        partitionFetchBytes = configuration.partitionFetchBytes
        isolation = configuration.isolation
    }

    // MARK: Ending

    /// Ends the reading for a graceful shutdown. Any thread may call it.
    ///
    /// The record in hand is finished, and then the handlers return and the sequences end. At the end of the consumer's
    /// scope, the processed records are committed as usual.
    ///
    /// From now on the consumer's calls and ``TransactionalProducer/processRecords(from:maximumRecords:_:)`` wait only
    /// ``KafkaClient/Configuration/closeTimeout`` for brokers that are away. What is not committed then is read again.
    public func finish() {
        queue.withLock { $0.isFinished = true }
        driver.shutdown.begin()
    }

    /// Whether no more records follow, because of ``finish()`` or of `untilEnd`.
    public var hasEnded: Bool { queue.withLock { $0.hasEnded } }

    // MARK: Positions

    /// The partitions that the consumer reads, sorted. For a member it follows the ``events`` that were read, or passed
    /// over by another way of reading.
    public var assignment: [TopicPartition] { queue.withLock { $0.assignment }.sorted() }

    /// The position of the next record to be handed out; nil if the partition is not assigned, or nothing was fetched yet.
    public func position(of partition: TopicPartition) -> LogPosition? {
        queue.withLock { $0.progress[partition.core]?.position }.map { LogPosition($0) }
    }

    /// How many offsets lie between ``position(of:)`` and the end of the partition, as the last fetch has seen that.
    ///
    /// It sends no request. It is nil before the first fetch, and after a seek until the next one. The markers of
    /// transactions count too. For a reader of committed records, the end is the first open transaction.
    public func lag(of partition: TopicPartition) -> Int64? {
        queue.withLock { $0.progress[partition.core]?.lag }
    }

    /// Reads a partition from another position. After it returns, no record from the old position is handed out.
    ///
    /// The new position counts as processed. Marks of the records that were handed out before have no effect.
    ///
    /// - Throws: `invalidState` if the partition is not assigned; the error of looking up the position.
    public func seek(_ partition: TopicPartition, to position: Position) async throws {
        try await driver.perform { driver throws(KafkaError) in try driver.requireAssigned([partition.core]) }
        let positions = try await driver.call { [isolation] in
            $0.client.positions(of: [partition], at: position, isolation: isolation.core, reply: $1)
        }
        try await driver.perform { driver throws(KafkaError) in try driver.seek(positions) }
    }

    /// Reads a partition from a position that was stored. It counts as processed, as after any seek.
    ///
    /// The next fetch checks the position. If the log was truncated before it, ``ConsumerEvent/offsetReset(_:from:)``
    /// follows. If the topic was deleted and created again, reading throws `notFound`.
    ///
    /// - Throws: `invalidState` if the partition is not assigned; `invalidArgument` for a negative offset.
    public func seek(_ partition: TopicPartition, to position: LogPosition) async throws {
        try require(offsets: [position.offset])
        try await driver.perform { driver throws(KafkaError) in try driver.seek([partition.core: position.core]) }
    }

    /// Hands out no records of these partitions until they are resumed, or assigned anew. The member stays in its group.
    ///
    /// - Throws: `invalidState` if one is not assigned.
    public func pause(_ partitions: [TopicPartition]) async throws {
        try await driver.perform { driver throws(KafkaError) in try driver.pause(Set(partitions.map { $0.core })) }
    }

    /// Goes on where ``pause(_:)`` has stopped.
    ///
    /// - Throws: `invalidState` if a partition is not assigned.
    public func resume(_ partitions: [TopicPartition]) async throws {
        try await driver.perform { driver throws(KafkaError) in try driver.resume(Set(partitions.map { $0.core })) }
    }

    /// Stops or resumes the fetching of a partition, for a reader with a buffer of its own. Unlike ``pause(_:)``, it keeps
    /// what is fetched already.
    ///
    /// - Parameter isFull: is asked on the client's thread. So the last state counts, in whichever order calls arrive.
    package func throttle(_ partition: TopicPartition, while isFull: @escaping @Sendable () -> Bool) {
        driver.post { $0.throttle(partition.core, isThrottled: isFull()) }
    }
}
