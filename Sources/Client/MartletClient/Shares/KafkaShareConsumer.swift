import MartletClientMessages
import MartletCollections
import MartletKafkaClientCore

/// Works on a topic as on a queue, as a member of a share group (KIP-932). See <doc:Queues>.
///
/// It comes from ``KafkaClient/withShareConsumer(group:topics:maximumRecords:_:)``. Several tasks may iterate ``deliveries`` at once.
public struct KafkaShareConsumer: Sendable {
    /// A record that is locked for this consumer. Unless it is accepted or rejected before the lock ends, it is delivered again.
    public struct Delivery: Sendable {
        public let record: ConsumerRecord
        let receipt: ShareReceipt
        let driver: DriverHandle<ShareDriver>

        /// 1 for the first delivery of the record.
        public var count: Int { Int(receipt.deliveryCount) }

        /// The work is done.
        public func accept() { acknowledge(.accept) }
        /// It is delivered again, perhaps to another member, up to the group's limit.
        ///
        /// - Parameter reason: with Martlet, the message of the dead letter if this was the last delivery. Its first 256
        ///   bytes are kept.
        public func release(reason: String? = nil) { acknowledge(.release, reason: reason) }
        /// It is not delivered again, and gets a dead letter if the group has a topic for those.
        ///
        /// - Parameter reason: with Martlet, the message of the dead letter. Its first 256 bytes are kept.
        public func reject(reason: String? = nil) { acknowledge(.reject, reason: reason) }
        /// The lock starts anew (KIP-1222).
        public func renew() { acknowledge(.renew) }

        private func acknowledge(_ type: AcknowledgeType, reason: String? = nil) {
            driver.post { [receipt] in $0.consumer.acknowledge(receipt, as: type, reason: reason) }
        }
    }

    /// See ``KafkaShareConsumer/deliveries``.
    public struct Deliveries: AsyncSequence, AsyncIteratorProtocol, Sendable {
        let consumer: KafkaShareConsumer

        public func makeAsyncIterator() -> Self { self }

        /// Waits for a record, also while brokers are away. It returns nil only after ``KafkaShareConsumer/finish()``.
        ///
        /// - Throws: `CancellationError`, or a final error such as `authorization`.
        public func next(isolation: isolated (any Actor)? = #isolation) async throws -> Delivery? {
            while !consumer.driver.shutdown.hasBegun {
                if !Task.isCancelled, let (record, receipt) = consumer.queue.withLock({ $0.popFirst() }) {
                    return Delivery(record: record, receipt: receipt, driver: consumer.driver)
                }
                try await consumer.driver.call { $0.awaitRecords($1) }
            }
            return nil
        }
    }

    let driver: DriverHandle<ShareDriver>
    let queue: ShareDriver.Queue

    /// The records, in no order unless the group has one by key. More are fetched only when all are handed out and another is requested.
    public var deliveries: Deliveries { Deliveries(consumer: self) }

    /// Ends ``deliveries`` for a graceful shutdown. The records in hand can still be acknowledged. Any thread may call it.
    ///
    /// From now on ``commit()`` and the end of the scope wait only ``KafkaClient/Configuration/closeTimeout`` for brokers
    /// that are away.
    public func finish() {
        // The wait for records has to end before its timer starts.
        driver.post { $0.finish() }
        driver.shutdown.begin()
    }

    /// Waits until the acknowledgements so far are durable. They are sent without this call, too.
    ///
    /// - Throws: if one has failed since the last call; `lockLost` if its record was not locked any more.
    public func commit() async throws {
        try await driver.call(isChange: true) { driver, reply in driver.consumer.flush { reply($0) } }
    }
}

extension KafkaClient {
    /// Runs `body` with a member of a share group. At the end it sends its last acknowledgements, and releases all other records.
    /// With Martlet, those that `body` has not taken do not count as delivered.
    ///
    /// - Parameters:
    ///   - group: its settings say where it begins, how long locks last, and where dead letters go.
    ///   - topics: what it reads.
    ///   - maximumRecords: how many records it takes from a broker at a time. Their locks all start then.
    ///   - body: the consumer's scope.
    /// - Throws: what `body` throws; `invalidArgument`.
    @discardableResult
    public func withShareConsumer<Value>(
        group: String, topics: [String], maximumRecords: Int = 10, _ body: (KafkaShareConsumer) async throws -> Value
    ) async throws -> Value {
        try require(id: group, "the name of a group")
        try require(
            !topics.isEmpty && maximumRecords > 0, "a share consumer needs a topic, and a positive maximumRecords")
        for topic in topics { try require(topic: topic) }
        let queue = ShareDriver.Queue([])
        let driver = DriverHandle(on: self.driver.thread) {
            ShareDriver($0, group: group, topics: topics, limit: maximumRecords, queue)
        }
        try await driver.checkIsOpen()
        return try await withCleanUp {
            try await body(KafkaShareConsumer(driver: driver, queue: queue))
        } cleanUp: {
            await driver.leaveGroup(reporter: reporter)
            await driver.close()
        }
    }
}
