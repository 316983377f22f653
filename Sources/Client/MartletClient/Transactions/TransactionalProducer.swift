import KafkaClientCore

/// Writes records, and a consumer's offsets, atomically (KIP-98, KIP-447). It has one transaction at a time.
///
/// It comes from ``KafkaClient/withTransactionalProducer(id:configuration:_:)``.
public struct TransactionalProducer: Sendable {
    private struct State {
        var count = 0
        var isOpen = false
        /// Why no transaction can follow.
        var failure: KafkaError?
    }

    private let producer: KafkaProducer
    private let state = Shared(State())

    init(_ producer: KafkaProducer) { self.producer = producer }

    /// Commits what `body` writes if it returns, and aborts if it throws, a record fails, or the task is cancelled.
    ///
    /// - Parameters:
    ///   - consumer: a member of a group, of the same client, without automatic commits. All records that it has handed
    ///     out are committed with the transaction. After an abort it hands them out again.
    ///   - body: gets a producer that is valid until it returns.
    /// - Throws: what `body` throws, or a ``KafkaError``. With ``KafkaError/isRetriable`` the transaction is aborted,
    ///   and the next may succeed. With ``KafkaError/isInDoubt`` it may be committed, and producer and consumer have to
    ///   be replaced.
    @discardableResult
    public func withTransaction<Value>(
        consuming consumer: KafkaConsumer? = nil, _ body: (KafkaProducer) async throws -> Value
    ) async throws -> Value {
        try consumer?.checkForTransactions(on: producer.driver.thread)
        let transaction = try begin()
        defer { state.withLock { $0.isOpen = false } }
        let value: Value
        let offsets: RecordQueue.Offsets
        do {
            value = try await body(transaction)
            producer.buffer.withLock { $0.beginDraining() }
            try await producer.flush()
            offsets = try await sendOffsets(of: consumer)
        } catch {
            throw await abort(after: error, consumer: consumer)
        }
        do throws(KafkaError) {
            try await producer.driver.finish { driver, reply in driver.producer.commitTransaction { reply($0) } }
        } catch {
            guard error.isInDoubt else { throw await abort(after: error, consumer: consumer) }
            let failure = stop(error)
            consumer?.queue.withLock { $0.fail(failure) }
            throw failure.with { $0.isInDoubt = true }
        }
        consumer?.queue.withLock { $0.committed(offsets) }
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

    private func sendOffsets(of consumer: KafkaConsumer?) async throws(KafkaError) -> RecordQueue.Offsets {
        guard let consumer else { return [:] }
        let offsets = try consumer.queue.withLock { $0.transactionalOffsets() }.get()
        guard !offsets.isEmpty else { return offsets }
        try await producer.driver.call(with: consumer.driver) { producer, consumer, reply in
            if let group = consumer.group { producer.producer.sendOffsets(offsets, of: group) { reply($0) } }
        }
        return offsets
    }

    /// Aborts the transaction, and rewinds the consumer. Returns the error to throw.
    private func abort(after cause: any Error, consumer: KafkaConsumer?) async -> any Error {
        producer.buffer.withLock { $0.beginDraining() }
        try? await consumer?.driver.perform { $0.rewind() }
        do throws(KafkaError) {
            try await producer.driver.finish { $0.abortTransaction($1) }
        } catch {
            let failure = stop(error)
            return cause is KafkaError ? failure : cause
        }
        guard var error = cause as? KafkaError else { return cause }
        // The abort has succeeded, so no other producer has the id.
        if error.code == .fenced { error.code = .transactionAborted }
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
