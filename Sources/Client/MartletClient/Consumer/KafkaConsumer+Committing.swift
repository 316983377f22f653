import MartletKafkaClientCore

extension KafkaConsumer {
    /// Says that the work on a record is done, so that it can be committed. Any task may call it, in any order.
    ///
    /// The committed offset stops at the first record that is not marked. So mark every record, including those that you
    /// skip, or use ``markProcessed(through:)``. It does nothing for a record whose partition has been revoked since.
    public func markProcessed(_ record: ConsumerRecord) {
        queue.withLock { $0.progress.markProcessed(record) }
    }

    /// Marks each of the records, as ``markProcessed(_:)`` does.
    public func markProcessed(contentsOf records: some Sequence<ConsumerRecord>) {
        for record in records { markProcessed(record) }
    }

    /// Marks a record and all earlier ones of its partition. It suits a loop that filters records and works in order.
    public func markProcessed(through record: ConsumerRecord) {
        queue.withLock { $0.progress.markProcessed(record, precedingCount: record.ticket.number) }
    }

    /// Commits the records that are marked as processed, and waits until that is stored.
    ///
    /// - Throws: `partitionsLost` if another member has taken over; `invalidState` without a group.
    public func commit() async throws {
        let (failure, offsets) = queue.withLock { ($0.failure, $0.progress.offsetsToCommit) }
        if let failure { throw failure }
        try await store(offsets)
    }

    /// Commits for each partition the offset of the next record to read. For a consumer without automatic commits.
    ///
    /// - Throws: as ``commit()``.
    public func commit(_ offsets: [TopicPartition: Int64]) async throws {
        try await store(checked(explicit: offsets))
    }

    /// Requests the group's committed offsets of the ``assignment``. Partitions without one are left out.
    ///
    /// It waits for open transactions that have offsets of these partitions.
    ///
    /// - Throws: `invalidState` without a group; `authorization`; `unavailable`.
    public func committedOffsets() async throws -> [TopicPartition: Int64] {
        try requireMember()
        let partitions = assignment.map(\.core)
        guard !partitions.isEmpty else { return [:] }
        let offsets = try await driver.call { driver, reply in
            guard let group = driver.group?.configuration.group else { return }
            driver.client.committedOffsets(of: group, in: partitions) { reply($0) }
        }
        return offsets.mapValues(\.offset).mapKeys(TopicPartition.init)
    }

    func requireMember() throws(KafkaError) {
        guard isMember else { throw KafkaError(.invalidState, "only a member of a group has committed offsets") }
    }

    func checked(explicit offsets: [TopicPartition: Int64]) throws(KafkaError) -> RecordQueue.Offsets {
        try requireMember()
        guard !commitsAutomatically else {
            throw KafkaError(
                .invalidState, "automatic commits would replace these offsets: set commitsAutomatically to false")
        }
        try require(offsets: offsets.values)
        return offsets.mapKeys { $0.core }
    }

    private func store(_ offsets: RecordQueue.Offsets) async throws {
        try requireMember()
        try await driver.call(isChange: true) { [queue] driver, reply in
            switch queue.withLock({ $0.check(toCommit: offsets) }) {
            case .success: driver.group?.commit(offsets) { reply($0) }
            case .failure(let error): reply.resolve(.failure(error))
            }
        }
    }
}
