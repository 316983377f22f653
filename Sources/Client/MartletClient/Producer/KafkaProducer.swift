import KafkaClientCore

/// Writes records. Any number of tasks may share it; the records of one task reach each partition in order.
///
/// It comes from ``KafkaClient/withProducer(configuration:_:)``, or from
/// ``TransactionalProducer/withTransaction(consuming:_:)``.
public struct KafkaProducer: Sendable {
    let driver: DriverHandle<ProducerDriver>
    let buffer: Shared<SendBuffer>
    let maximumRequestBytes: Int
    /// The number of its transaction; nil without one.
    var transactionNumber: Int?

    static func open(on thread: ClientThread, configuration: ProducerConfiguration) async throws(KafkaError)
        -> KafkaProducer
    {
        let buffer = Shared(SendBuffer(limit: configuration.bufferMemory))
        let driver = try await DriverHandle.open(on: thread) {
            ProducerDriver($0, configuration: configuration, buffer: buffer)
        }
        return KafkaProducer(driver: driver, buffer: buffer, maximumRequestBytes: configuration.maximumRequestSize)
    }

    /// Writes a record, and waits until it is acknowledged. Concurrent calls share batches.
    ///
    /// - Throws: if it was not written within ``Configuration/deliveryTimeout``, or never can be. Waiting for memory
    ///   or metadata does not count towards that timeout. A cancelled call does not take back a record that is in the
    ///   buffer: see ``KafkaError/isInDoubt``.
    @discardableResult
    public func send(_ record: ProducerRecord) async throws -> RecordMetadata {
        let result = Promise<RecordMetadata>()
        let wait = try admit(record, isAwaited: true, delivery: { result.resolve($0) })
        if let wait { try await awaitMemory(wait) }
        return try await result.value(ifCancelled: .cancelled.with { $0.isInDoubt = true })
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
            for result in results { written.append(try await result.value()) }
            return written
        } catch let error as KafkaError {
            // A failed record's error covers only that record. Any other accepted record puts the call in doubt.
            let isResultOfRecord = areAccepted && error.code != .cancelled
            let otherRecords = isResultOfRecord ? results.count - 1 : results.count
            throw error.with { $0.isInDoubt = error.isInDoubt || otherRecords > 0 }
        }
    }

    /// Puts a record into the buffer, and waits only if that is full. This is the fast way to write many records from
    /// one task.
    ///
    /// - Parameters:
    ///   - record: what to write.
    ///   - onDelivery: gets the result on the client's thread, and must not block. Without it, a record that cannot be
    ///     written makes all later calls throw, and the end of the producer's scope too. In a transaction any failed
    ///     record does that, even with a handler.
    /// - Throws: if the record was not accepted; `onDelivery` is not called then.
    public func enqueue(
        _ record: ProducerRecord, onDelivery: (@Sendable (Result<RecordMetadata, KafkaError>) -> Void)? = nil
    ) async throws {
        let wait = try admit(record, isAwaited: false, delivery: onDelivery)
        if let wait { try await awaitMemory(wait) }
    }

    /// Waits until all records that were accepted so far have their results.
    ///
    /// - Throws: if a record that was enqueued without `onDelivery` was not written. In a transaction, if any was not.
    public func flush() async throws { try await driver.call(isChange: true) { $0.flush($1) } }

    /// Accepts no more records, and waits for the results of the others.
    ///
    /// - Parameter isUrgent: whether `closeTimeout` runs from now, rather than from a cancellation of the task.
    func finish(isUrgent: Bool) async throws(KafkaError) {
        buffer.withLock { $0.beginDraining() }
        try await driver.finish(isUrgent: isUrgent) { $0.flush($1) }
    }

    /// Hands a record to the buffer. Returns what to wait for if there is no memory for it yet.
    private func admit(_ record: ProducerRecord, isAwaited: Bool, delivery: StagedRecords.Delivery?) throws(KafkaError)
        -> SendBuffer.Wait?
    {
        if Task.isCancelled { throw .cancelled }
        let entry = StagedRecords.Entry(record, delivery: delivery)
        do throws(KafkaError) {
            try SendBuffer.validate(record, entry: entry, maximumRequestBytes: maximumRequestBytes)
        } catch {
            if let transactionNumber { buffer.withLock { $0.fail(transaction: transactionNumber, with: error) } }
            throw error
        }
        let admission = buffer.withLock {
            $0.admit(record, entry: entry, transaction: transactionNumber, isAwaited: isAwaited)
        }
        switch admission {
        case .staged(let wakesLoop):
            if wakesLoop { driver.post { $0.collect() } }
            return nil
        case .waiting(let wait): return wait
        case .refused(let error): throw error
        }
    }

    private func awaitMemory(_ wait: SendBuffer.Wait) async throws(KafkaError) {
        defer { buffer.withLock { $0.withdraw(ticket: wait.ticket) } }
        try await wait.promise.value()
    }
}
