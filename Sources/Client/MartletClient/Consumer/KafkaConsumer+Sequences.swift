extension KafkaConsumer {
    /// See ``KafkaConsumer/records``. A new iteration continues where the last one has ended.
    public struct Records: AsyncSequence, AsyncIteratorProtocol, Sendable {
        let consumer: KafkaConsumer

        public func makeAsyncIterator() -> Self { self }

        /// - Throws: as ``KafkaConsumer/Events/next(isolation:)``.
        public func next(isolation: isolated (any Actor)? = #isolation) async throws -> ConsumerRecord? {
            if let batch = consumer.takeRecords(atMost: 1) { return batch[0] }
            return try await consumer.nextBatch(recordLimit: 1)?[0]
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

        /// Waits for the next event, also while brokers are away. Returns nil only at the end that `untilEnd` asks for.
        ///
        /// - Throws: `cancelled`. An error with a ``KafkaError/partition`` affects only that one, which is tried again each second. Any
        ///   other error of the cluster is final.
        public func next(isolation: isolated (any Actor)? = #isolation) async throws -> ConsumerEvent? {
            try await consumer.nextEvent(recordLimit: consumer.maximumBatchRecords)
        }
    }
}
