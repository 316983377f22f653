extension KafkaConsumer {
    /// Calls `handler` for each record, and marks the record as processed when it returns.
    ///
    /// It returns when the consumer ``hasEnded``. If the task is cancelled, the record in hand is not marked, since the
    /// cancellation may have cut the work on it short.
    ///
    /// - Throws: what `handler` throws, or as ``Events/next(isolation:)``.
    public func forEachRecord(_ handler: (ConsumerRecord) async throws -> Void) async throws {
        while let record = try await records.next() {
            try await handler(record)
            try Task.checkCancellation()
            markProcessed(record)
        }
    }

    /// As ``forEachRecord(_:)``, for ``batches``.
    ///
    /// - Throws: what `handler` throws, or as ``Events/next(isolation:)``.
    public func forEachBatch(_ handler: (ConsumerBatch) async throws -> Void) async throws {
        while let batch = try await batches.next() {
            try await handler(batch)
            try Task.checkCancellation()
            queue.withLock { $0.progress.markProcessed(batch[batch.count - 1], precedingCount: batch.count - 1) }
        }
    }

    /// The records, those of each partition in order. Reading them does not mark them as processed.
    public var records: Records { Records(consumer: self) }
    /// The records in batches of one partition, of up to ``Configuration/maximumBatchRecords``.
    public var batches: Batches { Batches(consumer: self) }
    /// The batches, and the rebalances between them.
    public var events: Events { Events(consumer: self) }

    /// Waits for a record, and returns it with the others that have arrived, from all partitions. It marks none of them.
    ///
    /// - Parameters:
    ///   - maximumRecords: the most that it returns.
    ///   - deadline: when to stop waiting. Nil waits without a limit.
    /// - Returns: no records if the deadline has come, or the consumer ``hasEnded``.
    /// - Throws: `invalidArgument` unless `maximumRecords` is positive, or as ``Events/next(isolation:)``.
    public func poll(maximumRecords: Int = 10_000, until deadline: ContinuousClock.Instant? = nil) async throws
        -> [ConsumerRecord]
    {
        try require(maximumRecords > 0, "maximumRecords must be positive")
        guard let first = try await nextBatch(recordLimit: maximumRecords, deadline: deadline) else { return [] }
        let (rest, hasRoom) = queue.withLock { queue in
            (queue.takeFetchedRecords(atMost: maximumRecords - first.count), queue.takeRoom())
        }
        if hasRoom { driver.post { $0.resumeFetching() } }
        return first + rest
    }

    /// The next element of ``events``. It is nil if the deadline comes first, or the consumer ``hasEnded``.
    ///
    /// - Throws: as ``Events/next(isolation:)``.
    public func nextEvent(until deadline: ContinuousClock.Instant) async throws -> ConsumerEvent? {
        try await nextEvent(recordLimit: maximumBatchRecords, deadline: deadline)
    }

    /// The records that can be handed out without waiting.
    @inline(__always)
    private func takeRecords(atMost count: Int) -> ConsumerBatch? {
        Task.isCancelled ? nil : queue.withLock { $0.takeRecords(atMost: count) }
    }

    private func nextEvent(recordLimit: Int, deadline: ContinuousClock.Instant? = nil) async throws -> ConsumerEvent? {
        while true {
            if let batch = takeRecords(atMost: recordLimit) { return .records(batch) }
            try Task.checkCancellation()
            switch queue.withLock({ $0.advance() }) {
            case .tryAgain: continue
            case .deliver(let event): return event
            case .release: try await driver.perform { $0.release() }
            case .resumeFetching: driver.post { $0.resumeFetching() }
            case .wait(let promise):
                guard try await wait(for: promise, until: deadline) else { return nil }
            case .fail(let error): throw error
            case .end: return nil
            }
        }
    }

    /// Returns false without waiting if the deadline has passed.
    private func wait(for promise: Promise<Void>, until deadline: ContinuousClock.Instant?) async throws -> Bool {
        if let remaining = deadline.map(ContinuousClock.now.duration) {
            guard remaining > .zero else {
                promise.resolve(.success(()))
                return false
            }
            let wait = try min(remaining, .seconds(3_600)).interval("the wait", minimum: .zero)
            driver.post { $0.wake(promise, after: wait) }
        }
        try await promise.value()
        return true
    }

    private func nextBatch(recordLimit: Int, deadline: ContinuousClock.Instant? = nil) async throws -> ConsumerBatch? {
        while let event = try await nextEvent(recordLimit: recordLimit, deadline: deadline) {
            if case .records(let batch) = event { return batch }
        }
        return nil
    }
}

extension KafkaConsumer {
    /// See ``KafkaConsumer/records``. A new iteration continues where the last one has ended.
    public struct Records: AsyncSequence, AsyncIteratorProtocol, Sendable {
        let consumer: KafkaConsumer

        public func makeAsyncIterator() -> Self { self }

        /// - Throws: as ``KafkaConsumer/Events/next(isolation:)``.
        public func next(isolation: isolated (any Actor)? = #isolation) async throws -> ConsumerRecord? {
            if let batch = consumer.takeRecords(atMost: 1) { return batch[0] }
            return try await waitForRecord()
        }

        /// Inlined, its deadline would need an allocation in each call of `next`: the size of an instant is only known at
        /// run time.
        @inline(never)
        private func waitForRecord() async throws -> ConsumerRecord? {
            try await consumer.nextBatch(recordLimit: 1)?[0]
        }
    }

    /// See ``KafkaConsumer/batches``.
    public struct Batches: AsyncSequence, AsyncIteratorProtocol, Sendable {
        let consumer: KafkaConsumer

        public func makeAsyncIterator() -> Self { self }

        /// - Throws: as ``KafkaConsumer/Events/next(isolation:)``.
        public func next(isolation: isolated (any Actor)? = #isolation) async throws -> ConsumerBatch? {
            try await consumer.nextBatch(recordLimit: consumer.maximumBatchRecords)
        }
    }

    /// See ``KafkaConsumer/events``.
    public struct Events: AsyncSequence, AsyncIteratorProtocol, Sendable {
        let consumer: KafkaConsumer

        public func makeAsyncIterator() -> Self { self }

        /// Waits for the next event, also while brokers are away. Returns nil only when the consumer ``KafkaConsumer/hasEnded``.
        ///
        /// - Throws: `CancellationError`. An error with a ``KafkaError/partition`` affects only that one, which is tried again each second. Any
        ///   other error of the cluster is final.
        public func next(isolation: isolated (any Actor)? = #isolation) async throws -> ConsumerEvent? {
            try await consumer.nextEvent(recordLimit: consumer.maximumBatchRecords)
        }
    }
}
