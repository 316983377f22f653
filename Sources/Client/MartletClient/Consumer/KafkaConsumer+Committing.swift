import MartletKafkaClientCore

/// Finds what to commit. It runs on the client's thread, so no partition can be given up between its checks and the commit.
typealias PositionsToCommit = @Sendable (RecordQueue, GroupConsumer) -> Result<LogPositions, KafkaError>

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
        try await store { _, member in .success(member.positions(at: offsets)) }
    }

    /// Commits for each partition the position of the next record to read. For a consumer without automatic commits.
    ///
    /// - Parameter positions: usually the ``ConsumerRecord/nextPosition`` of the last processed records. To skip records
    ///   that were not read, seek first, or pass ``LogPosition/unverified(offset:)``.
    /// - Throws: `transactionAborted` for a position beyond ``position(of:)``, as after a loss of records; or as ``commit()``.
    public func commit(_ positions: [TopicPartition: LogPosition]) async throws {
        let checked = try checked(explicit: positions)
        try await store { queue, _ in queue.check(toCommit: checked) }
    }

    /// Requests the group's committed positions of the ``assignment``. Partitions without one are left out.
    ///
    /// It waits for open transactions that have offsets of these partitions. The positions have no topic id.
    ///
    /// - Throws: `invalidState` without a group; `authorization`; `unavailable`.
    public func committedPositions() async throws -> [TopicPartition: LogPosition] {
        try requireMember()
        let partitions = assignment.map(\.core)
        guard !partitions.isEmpty else { return [:] }
        let offsets = try await driver.call { driver, reply in
            guard let group = driver.group?.configuration.group else { return }
            driver.client.committedOffsets(of: group, in: partitions) { reply($0) }
        }
        return offsets.mapValues { LogPosition($0.position) }.mapKeys(TopicPartition.init)
    }

    func requireMember() throws(KafkaError) {
        guard isMember else { throw KafkaError(.invalidState, "only a member of a group has committed offsets") }
    }

    func checked(explicit positions: [TopicPartition: LogPosition]) throws(KafkaError) -> LogPositions {
        try requireMember()
        guard !commitsAutomatically else {
            throw KafkaError(
                .invalidState, "automatic commits would replace these offsets: set commitsAutomatically to false")
        }
        try require(offsets: positions.values.map(\.offset))
        return positions.mapKeys { $0.core }.mapValues(\.core)
    }

    private func store(_ find: @escaping PositionsToCommit) async throws {
        try requireMember()
        try await driver.call(isChange: true) { [queue] driver, reply in
            guard let member = driver.group else { return }
            switch queue.withLock({ find($0, member) }) {
            case .success(let positions): member.commit(positions) { reply($0) }
            case .failure(let error): reply.resolve(.failure(error))
            }
        }
    }
}
