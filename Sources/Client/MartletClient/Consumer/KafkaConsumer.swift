import Bytes
import KafkaClientCore

/// Reads records, alone or as a member of a group. It comes from ``KafkaClient/withConsumer(_:from:configuration:_:)``.
///
/// ``records``, ``batches`` and ``events`` are views of one stream, which one task at a time iterates. An element counts as
/// processed when the next is requested, and only then is it committed: see <doc:DeliveryGuarantees>. Any task may seek, pause and resume.
public struct KafkaConsumer: Sendable {
    let driver: DriverHandle<ConsumerDriver>
    let queue: Shared<RecordQueue>
    private let isMember: Bool
    private let commitsAutomatically: Bool
    private let isolation: Isolation
    let maximumBatchRecords: Int

    static func open(_ subscription: Subscription, _ configuration: Configuration, admin: KafkaAdmin)
        async throws -> KafkaConsumer
    {
        let source = try await source(for: subscription, configuration, admin)
        let queue = Shared(RecordQueue(limit: configuration.fetchBytes))
        let isMember = if case .group = source { true } else { false }
        return KafkaConsumer(
            driver: try await .open(on: admin.driver.thread) { ConsumerDriver($0, source, queue) }, queue: queue,
            isMember: isMember,
            commitsAutomatically: configuration.commitsAutomatically, isolation: configuration.isolation,
            maximumBatchRecords: configuration.maximumBatchRecords)
    }

    private static func source(for subscription: Subscription, _ configuration: Configuration, _ admin: KafkaAdmin)
        async throws -> ConsumerDriver.Source
    {
        func source(reading partitions: [TopicPartition], untilEnd: Bool, readsAddedPartitions: Bool) async throws
            -> ConsumerDriver.Source
        {
            let fetching = try configuration.checked()
            guard let start = configuration.start else {
                throw KafkaError(.invalidArgument, "a consumer without a group needs a start")
            }
            let ends = try await admin.offsets(of: partitions, at: .latest, .readUncommitted)
            let starts = try await admin.offsets(of: partitions, at: start, fetching.isolationLevel)
            return .partitions(
                fetching, starts: starts, ends: untilEnd ? ends : nil, readsAddedPartitions: readsAddedPartitions)
        }
        switch subscription {
        case .group(let group, let topics):
            return .group(
                try configuration.checked(group: group, topics: topics),
                commitsAutomatically: configuration.commitsAutomatically)
        case .topics(let topics, let untilEnd):
            var partitions: [TopicPartition] = []
            for topic in topics { partitions += try await admin.partitions(of: topic).map { $0.id } }
            return try await source(reading: partitions, untilEnd: untilEnd, readsAddedPartitions: !untilEnd)
        case .partitions(let partitions, let untilEnd):
            return try await source(reading: partitions, untilEnd: untilEnd, readsAddedPartitions: false)
        }
    }

    /// The records, those of each partition in order.
    public var records: Records { Records(consumer: self) }
    /// The records in batches of what has arrived, up to ``Configuration/maximumBatchRecords``.
    public var batches: Batches { Batches(consumer: self) }
    /// The batches, and the rebalances between them.
    public var events: Events { Events(consumer: self) }

    /// Commits all records that were handed out, including the current ones, and waits until that is stored.
    ///
    /// - Throws: `partitionsLost` if another member has taken over; `invalidState` without a group.
    public func commit() async throws {
        try await commit(offsets: queue.withLock { $0.offsetsToCommit() }.get())
    }

    /// Commits for each partition the offset of the next record to read. For a consumer without automatic commits.
    ///
    /// - Throws: as ``commit()``.
    public func commit(_ offsets: [TopicPartition: Int64]) async throws {
        if isMember, commitsAutomatically {
            throw KafkaError(.invalidState, "automatic commits would replace these offsets")
        }
        try require(offsets.values.allSatisfy { $0 >= 0 }, "an offset must not be negative")
        try await commit(offsets: offsets.mapKeys { $0.core })
    }

    /// The offset of the next record to be handed out; nil if the partition is not assigned, or nothing was fetched yet.
    public func position(of partition: TopicPartition) -> Int64? { queue.withLock { $0.position(of: partition.core) } }

    /// Reads a partition from another position. After it returns, no record from the old position is handed out.
    ///
    /// - Throws: `invalidState` if the partition is not assigned; the error of looking up the position.
    public func seek(_ partition: TopicPartition, to position: Position) async throws {
        try await driver.perform { driver throws(KafkaError) in try driver.requireAssigned([partition.core]) }
        let offsets = try await driver.call { [isolation] in
            $0.client.offsets(of: [partition], at: position, isolation.core, $1)
        }
        try await driver.perform { driver throws(KafkaError) in try driver.seek(offsets) }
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

    func leave() async throws(KafkaError) {
        guard isMember else { return }
        try await driver.finish(isUrgent: true) { driver, reply in driver.group?.leave { reply(.success(())) } }
    }

    func checkForTransactions(on thread: ClientThread) throws(KafkaError) {
        guard isMember, !commitsAutomatically, thread.isSame(as: driver.thread) else {
            throw KafkaError(
                .invalidState,
                "a transaction needs a member of a group, from the same client, with commitsAutomatically = false")
        }
    }

    /// The records that can be handed out without waiting.
    @inline(__always)
    func takeRecords(atMost count: Int) -> ConsumerBatch? {
        // Cancellation may have cut the work on the last records short, so they do not count as processed.
        Task.isCancelled ? nil : queue.withLock { $0.takeRecords(atMost: count) }
    }

    func nextEvent(recordLimit: Int) async throws(KafkaError) -> ConsumerEvent? {
        while true {
            if let batch = takeRecords(atMost: recordLimit) { return .records(batch) }
            if Task.isCancelled { throw .cancelled }
            switch queue.withLock({ $0.advance() }) {
            case .tryAgain: continue
            case .deliver(let event): return event
            case .release: try await driver.perform { $0.release() }
            case .resumeFetching: driver.post { $0.resumeFetching() }
            case .wait(let promise): try await promise.value()
            case .fail(let error): throw error
            case .end: return nil
            }
        }
    }

    func nextBatch(recordLimit: Int) async throws(KafkaError) -> ConsumerBatch? {
        while let event = try await nextEvent(recordLimit: recordLimit) {
            if case .records(let batch) = event { return batch }
        }
        return nil
    }

    private func commit(offsets: RecordQueue.Offsets) async throws(KafkaError) {
        guard isMember else {
            throw KafkaError(.invalidState, "only a member of a group commits; see KafkaAdmin.setOffsets")
        }
        try await driver.call(isChange: true) { driver, reply in driver.group?.commit(offsets) { reply($0) } }
        queue.withLock { $0.committed(offsets) }
    }
}
