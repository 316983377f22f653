import MartletKafkaClientCore

/// Writes records, and a consumer's offsets, atomically (KIP-98, KIP-447). It has one transaction at a time.
///
/// It comes from ``KafkaClient/withTransactionalProducer(id:configuration:_:)``. See <doc:DeliveryGuarantees>.
public struct TransactionalProducer: Sendable {
    private struct State {
        var count = 0
        var isOpen = false
        /// Why no transaction can follow.
        var failure: KafkaError?
    }

    /// The offsets that a transaction commits.
    private struct Input {
        let consumer: KafkaConsumer
        let positions: PositionsToCommit
    }

    private static let retryPause = Duration.milliseconds(100)

    private let producer: KafkaProducer
    private let reporter: Reporter
    private let state = Shared(State())

    init(_ producer: KafkaProducer, reporter: Reporter) {
        self.producer = producer
        self.reporter = reporter
    }

    /// Commits what `body` writes if it returns, and aborts if it throws, a record fails, or the task is cancelled.
    ///
    /// - Parameter body: gets a producer that is valid until it returns.
    /// - Throws: what `body` throws, `CancellationError`, or a ``KafkaError``. With ``KafkaError/isRetriable`` the
    ///   transaction is aborted, and the next may succeed. With ``KafkaError/isInDoubt`` it may be committed, and the
    ///   producer has to be replaced, together with any consumer of the transaction.
    @discardableResult
    public func withTransaction<Value>(_ body: (KafkaProducer) async throws -> Value) async throws -> Value {
        try await run(input: nil, body)
    }

    /// Processes a consumer's records exactly once, until it ``KafkaConsumer/hasEnded``.
    ///
    /// Each transaction consumes the records that have arrived, from all partitions. If it is aborted for a passing
    /// reason, it is repeated, so `body` may see a record several times.
    ///
    /// - Parameters:
    ///   - consumer: a member of a group, of the same client.
    ///   - maximumRecords: of one transaction. `body` has to finish them within
    ///     ``KafkaProducer/Configuration/transactionTimeout``.
    ///   - body: writes the results of the records with the producer that it gets.
    /// - Throws: the errors of reading, and those of ``withTransaction(consuming:from:_:)`` that are not retriable.
    public func processRecords(
        from consumer: KafkaConsumer, maximumRecords: Int = 10_000,
        _ body: (KafkaProducer, [ConsumerRecord]) async throws -> Void
    ) async throws {
        try prepare(consumer)
        while true {
            let records = try await consumer.poll(maximumRecords: maximumRecords)
            if records.isEmpty { return }
            try await consumer.driver.shutdown.limit {
                try await retrying(unless: { consumer.hasEnded }) {
                    try await withTransaction(consuming: records, from: consumer, body)
                }
            }
        }
    }

    /// A transaction that also commits some records of a consumer, and no others.
    ///
    /// After an abort, call it again with the same records. From its first transaction on, the consumer no longer commits
    /// automatically.
    ///
    /// - Parameters:
    ///   - records: what the transaction consumes. In each partition, all earlier records must be consumed or marked.
    ///   - consumer: a member of a group, of the same client.
    ///   - body: gets a producer, and those of the records that are still this member's to process. Write results only
    ///     for these: after a rebalance, the others are read again.
    /// - Throws: `invalidState` if an earlier record would be skipped, or as ``withTransaction(_:)``.
    @discardableResult
    public func withTransaction<Value>(
        consuming records: some Sequence<ConsumerRecord>, from consumer: KafkaConsumer,
        _ body: (KafkaProducer, [ConsumerRecord]) async throws -> Value
    ) async throws -> Value {
        try prepare(consumer)
        let named = Array(records)
        let consumed = try consumer.queue.withLock { $0.progress.consumption(of: named) }.get().records
        let input = Input(consumer: consumer) { queue, member in
            queue.progress.consumption(of: consumed).flatMap { now in
                now.records.count == consumed.count
                    ? .success(member.positions(at: now.offsets))
                    : .failure(KafkaError(.partitionsLost, "a partition was revoked during the transaction"))
            }
        }
        let value = try await run(input: input) { try await body($0, consumed) }
        consumer.queue.withLock { queue in
            for record in consumed { queue.progress.markProcessed(record) }
        }
        return value
    }

    /// A transaction that also commits positions of your choice.
    ///
    /// Nothing checks that the records before them are processed. Read ``KafkaConsumer/events`` in the same task, and
    /// forget the positions of partitions that are revoked or lost.
    ///
    /// - Parameters:
    ///   - positions: for each partition, that of the next record to read, as for ``KafkaConsumer/commit(_:)``.
    ///   - consumer: a member of a group, of the same client, without automatic commits.
    ///   - body: gets a producer that is valid until it returns.
    /// - Throws: `partitionsLost` unless all partitions are the member's, or as ``withTransaction(_:)``.
    @discardableResult
    public func withTransaction<Value>(
        committing positions: [TopicPartition: LogPosition], for consumer: KafkaConsumer,
        _ body: (KafkaProducer) async throws -> Value
    ) async throws -> Value {
        try prepare(consumer)
        let checked = try consumer.checked(explicit: positions)
        let input = Input(consumer: consumer) { queue, _ in queue.check(toCommit: checked) }
        return try await run(input: input, body)
    }

    /// Repeats a transaction while it is aborted for a passing reason.
    private func retrying(unless isOver: () -> Bool, _ transaction: () async throws -> Void) async throws {
        while true {
            do {
                return try await transaction()
            } catch let error as KafkaError where error.isRetriable && !isOver() {
                reporter.log(.warning, "a transaction was aborted, and is repeated", ["error": "\(error)"])
                try await Task.sleep(for: Self.retryPause)
            }
        }
    }

    private func prepare(_ consumer: KafkaConsumer) throws(KafkaError) {
        try consumer.requireMember()
        try require(producer.driver.thread.isSame(as: consumer.driver.thread), "the consumer is of another client")
        consumer.queue.withLock { $0.isTransactional = true }
    }

    private func run<Value>(input: Input?, _ body: (KafkaProducer) async throws -> Value) async throws -> Value {
        let transaction = try begin()
        let start = ContinuousClock.now
        var outcome = "aborted"
        defer {
            state.withLock { $0.isOpen = false }
            reporter.time("kafka_producer_transaction_duration", ["outcome": outcome], since: start)
        }
        let value: Value
        do {
            value = try await body(transaction)
            producer.buffer.withLock { $0.beginDraining() }
            try await transaction.flush()
            if let input { try await sendOffsets(of: input) }
        } catch {
            throw await abort(after: error)
        }
        do {
            try await producer.driver.finish { driver, reply in driver.producer.commitTransaction { reply($0) } }
        } catch let error as KafkaError where error.isInDoubt {
            outcome = "in doubt"
            let failure = stop(error)
            input?.consumer.queue.withLock { $0.fail(failure) }
            throw failure.with { $0.isInDoubt = true }
        } catch {
            throw await abort(after: error)
        }
        outcome = "committed"
        return value
    }

    private func begin() throws(KafkaError) -> KafkaProducer {
        let number = try state.withLock { state -> Result<Int, KafkaError> in
            if let failure = state.failure { return .failure(failure) }
            if state.isOpen { return .failure(KafkaError(.invalidState, "a producer has one transaction at a time")) }
            state.count += 1
            state.isOpen = true
            return .success(state.count)
        }.get()
        producer.buffer.withLock { $0.begin(transaction: number) }
        var transaction = producer
        transaction.transactionNumber = number
        return transaction
    }

    private func sendOffsets(of input: Input) async throws {
        try await producer.driver.call(with: input.consumer.driver) { producer, consumer, reply in
            guard let member = consumer.group else { return reply.resolve(.success(())) }
            let result = input.consumer.queue.withLock { queue in
                queue.failure.map(Result.failure) ?? input.positions(queue, member)
            }
            guard case .success(let positions) = result, !positions.isEmpty else {
                return reply.resolve(result.map { _ in })
            }
            producer.producer.sendOffsets(positions, of: member) { reply($0) }
        }
    }

    /// Aborts the transaction. Returns the error to throw.
    private func abort(after cause: any Error) async -> any Error {
        producer.buffer.withLock { $0.beginDraining() }
        do {
            try await producer.driver.finish { $0.abortTransaction($1) }
        } catch {
            let failure = stop(error as? KafkaError ?? .closed)
            return cause is KafkaError ? failure : cause
        }
        guard var error = cause as? KafkaError else { return cause }
        // The abort has succeeded, so no other producer has the transactional id.
        if error.code == .fenced, !error.isAboutInstanceID { error.code = .transactionAborted }
        error.isRetriable = error.isRetriable || [.partitionsLost, .transactionAborted].contains(error.code)
        error.isInDoubt = false
        return error
    }

    private func stop(_ error: KafkaError) -> KafkaError {
        let failure = error.with {
            $0.isRetriable = false
            $0.isInDoubt = false
        }
        state.withLock { $0.failure = failure }
        return failure
    }
}
