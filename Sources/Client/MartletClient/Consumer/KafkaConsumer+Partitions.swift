import MartletCollections

extension KafkaConsumer {
    /// Runs `body` in a task of its own for each partition, from that partition's first record on. A slow partition does
    /// not hold up the others.
    ///
    /// `body` reads its sequence, and marks each record with ``markProcessed(_:)``. The sequence ends when the group takes
    /// the partition away, and the rebalance waits until `body` has returned. If a `body` throws, or returns before the end
    /// of its sequence, the consumer is finished as by ``finish()``. An error also cancels the other tasks.
    ///
    /// Each sequence holds up to twice ``Configuration/partitionFetchBytes``, and what one more fetch brings. ``pause(_:)``
    /// does not hold back those records, and ``position(of:)`` counts them as handed out.
    ///
    /// - Throws: the first error of a `body`, or as ``Events/next(isolation:)``. After any error the consumer can still
    ///   commit, but no longer read, since the records that waited for the tasks are gone.
    public func forEachPartition(_ body: @escaping @Sendable (PartitionRecords) async throws -> Void) async throws {
        do {
            try await distributeRecords(to: body)
        } catch {
            queue.withLock { queue in
                queue.errorAfterFinish = KafkaError(
                    .invalidState, "forEachPartition has failed, so open a new consumer")
                queue.isFinished = true
            }
            throw error
        }
    }

    private func distributeRecords(to body: @escaping @Sendable (PartitionRecords) async throws -> Void) async throws {
        try await withThrowingDiscardingTaskGroup { group in
            var running: [TopicPartition: PartitionRecords] = [:]
            for try await event in events {
                switch event {
                case .records(let batch):
                    if running[batch.topicPartition] == nil {
                        let records = PartitionRecords(partition: batch.topicPartition, consumer: self)
                        running[batch.topicPartition] = records
                        group.addTask { try await records.run(body) }
                    }
                    running[batch.topicPartition]?.append(batch)
                case .revoked(let partitions), .lost(let partitions):
                    let ending = partitions.compactMap { running.removeValue(forKey: $0) }
                    for records in ending { records.end(discardingRecords: true) }
                    for records in ending { try await records.hasReturned.value() }
                case .assigned, .offsetReset: break
                }
            }
            for records in running.values { records.end(discardingRecords: false) }
        }
    }

    /// The records of one partition, in order. See ``KafkaConsumer/forEachPartition(_:)``.
    public struct PartitionRecords: AsyncSequence, AsyncIteratorProtocol, Sendable {
        private struct Buffer {
            var batches = Deque<ConsumerBatch>()
            /// How many records of the first batch are handed out.
            var handedOutCount = 0
            var bytes = 0
            var isFull = false
            var isEnded = false
            var waiter: Promise<Void>?
        }

        private enum Step {
            case deliver(ConsumerRecord, hasRoomAgain: Bool)
            case wait(Promise<Void>)
            case end
        }

        public let partition: TopicPartition
        fileprivate let hasReturned = Promise<Void>()
        private let consumer: KafkaConsumer
        private let buffer = Shared(Buffer())

        fileprivate init(partition: TopicPartition, consumer: KafkaConsumer) {
            self.partition = partition
            self.consumer = consumer
        }

        public func makeAsyncIterator() -> Self { self }

        /// Waits for the partition's next record. One task at a time may call it.
        ///
        /// - Throws: `CancellationError`.
        public func next(isolation: isolated (any Actor)? = #isolation) async throws -> ConsumerRecord? {
            while true {
                try Task.checkCancellation()
                switch buffer.withLock(takeStep) {
                case .deliver(let record, let hasRoomAgain):
                    if hasRoomAgain { updateThrottle() }
                    let (isFinished, isCurrent) = consumer.queue.withLock {
                        ($0.isFinished, $0.progress.isCurrent(record))
                    }
                    if isFinished { return nil }
                    // A record from before a seek is dropped.
                    if isCurrent { return record }
                case .wait(let promise): try await promise.value()
                case .end: return nil
                }
            }
        }

        private func takeStep(_ buffer: inout Buffer) -> Step {
            guard let batch = buffer.batches.first else {
                if buffer.isEnded { return .end }
                let promise = Promise<Void>()
                buffer.waiter = promise
                return .wait(promise)
            }
            let record = batch[buffer.handedOutCount]
            buffer.handedOutCount += 1
            if buffer.handedOutCount == batch.count {
                _ = buffer.batches.popFirst()
                buffer.handedOutCount = 0
                buffer.bytes -= batch.size
            }
            let hasRoomAgain = buffer.isFull && buffer.bytes <= consumer.partitionFetchBytes
            if hasRoomAgain { buffer.isFull = false }
            return .deliver(record, hasRoomAgain: hasRoomAgain)
        }

        fileprivate func run(_ body: (PartitionRecords) async throws -> Void) async throws {
            defer { hasReturned.resolve(.success(())) }
            do {
                try await body(self)
            } catch {
                consumer.finish()
                throw error
            }
            // Nobody would read the partition's other records.
            if !buffer.withLock({ $0.isEnded }) { consumer.finish() }
        }

        fileprivate func append(_ batch: ConsumerBatch) {
            let hasFilled = buffer.withLock { buffer in
                buffer.batches.append(batch)
                buffer.bytes += batch.size
                buffer.waiter.take()?.resolve(.success(()))
                guard !buffer.isFull, buffer.bytes / 2 > consumer.partitionFetchBytes else { return false }
                buffer.isFull = true
                return true
            }
            if hasFilled { updateThrottle() }
        }

        fileprivate func end(discardingRecords: Bool) {
            buffer.withLock { buffer in
                buffer.waiter.take()?.resolve(.success(()))
                if discardingRecords { buffer = Buffer() }
                buffer.isEnded = true
            }
        }

        private func updateThrottle() {
            consumer.throttle(partition) { [buffer] in buffer.withLock { $0.isFull } }
        }
    }
}
