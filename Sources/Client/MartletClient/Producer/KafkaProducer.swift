import MartletKafkaClientCore

/// Writes records. Any number of tasks may share it; the records of one task reach each partition in order.
///
/// It is ``KafkaClient/producer``, or comes from ``KafkaClient/withProducer(configuration:_:)`` or from
/// ``TransactionalProducer/withTransaction(_:)``.
public struct KafkaProducer: Sendable {
    let driver: DriverHandle<ProducerDriver>
    let buffer: Shared<SendBuffer>
    /// The number of its transaction; nil without one.
    var transactionNumber: Int?
    let validator: RecordValidator

    init(on thread: ClientThread, core: ProducerConfiguration, validator: RecordValidator) {
        let buffer = Shared(SendBuffer(limit: core.bufferMemory))
        self.buffer = buffer
        self.validator = validator
        driver = DriverHandle(on: thread) { ProducerDriver($0, configuration: core, buffer: buffer) }
    }

    /// Writes a record, and waits until it is acknowledged. Concurrent calls share batches.
    ///
    /// - Throws: if it was not written within ``Configuration/deliveryTimeout``, or never can be. Waiting for memory
    ///   or metadata does not count towards that timeout. A cancelled call does not take back a record that is in the
    ///   buffer, so after a `CancellationError` it may be written.
    @discardableResult
    public func send(_ record: ProducerRecord) async throws -> RecordMetadata {
        let result = Promise<RecordMetadata>()
        let wait = try admit(record, isAwaited: true, delivery: { result.resolve($0) })
        if let wait { try await awaitMemory(wait) }
        return try await awaitBrokers(result)
    }

    /// Writes records together, and returns their offsets in the same order. It is not atomic: that takes a
    /// transaction.
    ///
    /// - Throws: the first error, with ``KafkaError/isInDoubt`` if other records may be written.
    @discardableResult
    public func send(contentsOf records: some Sequence<ProducerRecord>) async throws -> [RecordMetadata] {
        var results: [Promise<RecordMetadata>] = []
        var written: [RecordMetadata] = []
        var areAccepted = false
        do {
            for record in records {
                let result = Promise<RecordMetadata>()
                try await enqueue(record) { result.resolve($0) }
                results.append(result)
            }
            areAccepted = true
            driver.post { $0.flush(Reply(Promise())) }
            for result in results { written.append(try await awaitBrokers(result)) }
            return written
        } catch let error as KafkaError {
            // A failed record's error covers only that record. Any other accepted record puts the call in doubt.
            let otherRecords = areAccepted ? results.count - 1 : results.count
            throw error.with { $0.isInDoubt = error.isInDoubt || otherRecords > 0 }
        }
    }

    /// Puts a record into the buffer, and waits only if that is full. This is the fast way to write many records from
    /// one task.
    ///
    /// - Parameters:
    ///   - record: what to write.
    ///   - onDelivery: gets the result on the client's thread, and must not block. Without it, a record that cannot be
    ///     written is logged, and makes every later ``flush()`` and the end of the producer's scope throw. Later records are
    ///     still written. In a transaction any failed record aborts the transaction, even with a handler.
    /// - Throws: if the record was not accepted; `onDelivery` is not called then.
    public func enqueue(
        _ record: ProducerRecord, onDelivery: (@Sendable (Result<RecordMetadata, KafkaError>) -> Void)? = nil
    ) async throws {
        let wait = try admit(record, isAwaited: false, delivery: onDelivery)
        if let wait { try await awaitMemory(wait) }
    }

    /// Enqueues all records of a list, or none. The whole list is accepted as soon as the buffer has any room.
    package func enqueue(contentsOf list: RecordList) async throws {
        try Task.checkCancellation()
        let wait = try stage(isAwaited: false) { $0.append(contentsOf: list.staged) }
        if let wait { try await awaitMemory(wait) }
    }

    /// Waits until all records that were accepted so far have their results.
    ///
    /// It covers the records of all tasks since the producer was opened. So after a loss it never succeeds again, and you
    /// repeat the work with a new producer. A task that needs the result of only its own records uses ``send(contentsOf:)``.
    ///
    /// - Throws: if a record that was enqueued without `onDelivery` has ever failed, with ``KafkaError/isInDoubt`` since
    ///   others may be written. In a transaction, if any of its records has failed.
    public func flush() async throws {
        try await driver.call(isChange: true) { $0.flush($1) }
        try throwLoss()
    }

    /// Accepts no more records, and waits for the results of the others.
    ///
    /// - Parameter isUrgent: whether `closeTimeout` runs from now, rather than from a cancellation of the task.
    func finish(isUrgent: Bool) async throws {
        buffer.withLock { $0.beginDraining() }
        try await driver.finish(isUrgent: isUrgent) { $0.flush($1) }
        try throwLoss()
    }

    private func throwLoss() throws(KafkaError) {
        if let error = buffer.withLock({ $0.flushError(transaction: transactionNumber) }) { throw error }
    }

    /// Hands a record to the buffer. Returns what to wait for if there is no memory for it yet.
    private func admit(_ record: ProducerRecord, isAwaited: Bool, delivery: StagedRecords.Delivery?) throws
        -> SendBuffer.Wait?
    {
        try Task.checkCancellation()
        let envelope: StagedRecords.Envelope
        do throws(KafkaError) {
            envelope = try validator.envelope(for: record, delivery: delivery)
        } catch {
            if let transactionNumber { buffer.withLock { $0.fail(transaction: transactionNumber, with: error) } }
            throw error
        }
        return try stage(isAwaited: isAwaited) { $0.append(record, in: envelope) }
    }

    @inline(__always)
    private func stage(isAwaited: Bool, append: (inout StagedRecords) -> Void) throws(KafkaError) -> SendBuffer.Wait? {
        let admission = buffer.withLock {
            $0.admit(transaction: transactionNumber, isAwaited: isAwaited, append: append)
        }
        switch admission {
        case .staged(let wakesLoop):
            if wakesLoop { driver.post { $0.collect() } }
            return nil
        case .waiting(let wait): return wait
        case .refused(let error): throw error
        }
    }

    private func awaitMemory(_ wait: SendBuffer.Wait) async throws {
        defer { buffer.withLock { $0.withdraw(ticket: wait.ticket) } }
        try await awaitBrokers(wait.promise)
    }

    private func awaitBrokers<Value>(_ promise: Promise<Value>) async throws -> Value {
        guard let shutdown = Shutdown.current else { return try await promise.value() }
        return try await shutdown.watch(promise, isChange: true) { try await promise.value() }
    }
}
