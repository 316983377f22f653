import MartletBytes
import MartletKafkaConnections
import MartletKafkaProtocol
import MartletNetworking

/// Receives the assignments of a group member, and its records.
public protocol GroupConsumerDelegate: ConsumerDelegate {
    /// These partitions are added to the member's, perhaps none. No transaction with their offsets is open. Their records follow.
    func groupConsumer(_ consumer: GroupConsumer, assigned partitions: [TopicPartition])
    /// No more records of these partitions follow. Unless they are lost, their offsets can be committed until `done` is called.
    func groupConsumer(
        _ consumer: GroupConsumer, revoking partitions: [TopicPartition], areLost: Bool, done: @escaping () -> Void)
    /// The offsets to commit automatically: at intervals, within `done`, and on leaving.
    func processedOffsets(of consumer: GroupConsumer) -> [TopicPartition: Int64]
    /// An automatic commit has failed. Its records are read again unless a later one succeeds.
    func groupConsumer(_ consumer: GroupConsumer, couldNotCommit error: ClientError)
    /// The consumer cannot be a member, and has left.
    func groupConsumer(_ consumer: GroupConsumer, failed error: ClientError)
}

/// Reads topics together with the other members of a group, and commits offsets.
///
/// It belongs to its client's event loop. Once started it runs until it leaves the group, across broker failures.
public final class GroupConsumer {
    public let configuration: GroupConsumerConfiguration
    /// Reads the assigned partitions, which may be paused and repositioned there.
    public let consumer: Consumer
    public weak var delegate: (any GroupConsumerDelegate)? { didSet { consumer.delegate = delegate } }

    /// What the member subscribes to, sorted.
    public private(set) var topics: [String]

    let commits: OffsetCommitter
    private let client: Client
    private let member: any GroupMember
    /// The partitions whose committed offsets are being fetched, with the number of their assignment.
    private var starting: [TopicPartition: Int] = [:]
    private var assignments = 0
    /// Each topic as the member first heard of it; without partitions if it did not exist.
    private var firstSeen: [String: (id: UUID, partitionCount: Int)] = [:]
    private var pendingReleases = 0
    private var isClosed = false

    public init(client: Client, configuration: GroupConsumerConfiguration) {
        self.client = client
        self.configuration = configuration
        topics = configuration.topics.sorted()
        consumer = Consumer(client: client, configuration: configuration.fetching)
        member =
            configuration.usesConsumerProtocol
            ? ConsumerMember(client: client, configuration: configuration)
            : ClassicMember(client: client, configuration: configuration)
        commits = OffsetCommitter(client: client, member: member)
    }

    /// Whether the member has partitions of which the delegate has not heard yet, because their offsets are being looked up.
    package var hasStartingPartitions: Bool { !starting.isEmpty }

    public func start() {
        client.track(topics: topics)
        client.observeMetadata(for: self) { [weak self] in self?.metadataChanged() }
        scheduleCommit()
        member.start { [weak self] in self?.handle($0) }
    }

    /// Replaces the subscription after `start`. The added topics count as new ones, which are read from their start.
    public func subscribe(to newTopics: Set<String>) {
        guard !isClosed, newTopics != Set(topics) else { return }
        for removed in Set(topics).subtracting(newTopics) {
            firstSeen[removed] = nil
            client.forget(topic: removed)
        }
        for added in newTopics.subtracting(topics) { firstSeen[added] = (id: .zero, partitionCount: 0) }
        topics = newTopics.sorted()
        client.track(topics: topics)
        member.subscribe(to: topics)
    }

    /// The positions to commit for offsets that the member has reached. That includes partitions that are being revoked.
    public func positions(at offsets: [TopicPartition: Int64]) -> LogPositions {
        var positions = LogPositions()
        for (partition, offset) in offsets {
            positions[partition] = commits.owned[partition]?.position(at: offset) ?? .unverified(offset: offset)
        }
        return positions
    }

    /// Commits the positions of the next records to read. It fails with `partitionsLost` unless all partitions are the member's.
    public func commit(_ positions: LogPositions, completion: @escaping (Result<Void, ClientError>) -> Void) {
        commits.commit(positions, completion: completion)
    }

    /// Commits what was processed, leaves the group, and calls `completion` when that is done or cannot be.
    public func leave(completion: @escaping () -> Void) {
        guard !isClosed else { return completion() }
        isClosed = true
        consumer.close()
        commitProcessed { [commits, member] in
            commits.loseAll()
            member.leave(completion: completion)
        }
    }

    /// Stops at once, without leaving. Commits that have not begun fail.
    public func close() {
        isClosed = true
        consumer.close()
        commits.close()
    }

    private func fail(_ error: ClientError) {
        leave { [weak self] in
            if let self { delegate?.groupConsumer(self, failed: error) }
        }
    }

    private func metadataChanged() {
        guard !isClosed else { return }
        for name in topics where firstSeen[name] == nil {
            if let topic = client.metadata.topics[name] {
                firstSeen[name] = (id: topic.id, partitionCount: topic.partitions.count)
            } else if client.isMissing(name) {
                firstSeen[name] = (id: .zero, partitionCount: 0)
            }
        }
        let refusal = topics.compactMap(client.reason).first { !$0.isRetriable }
        if let refusal { fail(refusal) } else { member.metadataChanged() }
    }

    private func handle(_ change: MembershipChange) {
        let owned = commits.owned.keys.sorted()
        if change == .lost { commits.loseAll() }
        guard !isClosed else { return }
        switch change {
        case .assigned([]): delegate?.groupConsumer(self, assigned: [])
        case .assigned(let partitions):
            assignments += 1
            for partition in partitions { starting[partition] = assignments }
            fetchOffsets(of: assignments)
        case .revoked(let partitions):
            for partition in partitions { starting[partition] = nil }
            release(Set(partitions).intersection(owned).sorted(), areLost: false)
        case .lost:
            starting = [:]
            release(owned, areLost: true)
        case .failed(let error): fail(error)
        }
    }

    private func partitions(of assignment: Int) -> [TopicPartition] {
        starting.filter { $0.value == assignment }.keys.sorted()
    }

    private func fetchOffsets(of assignment: Int) {
        client.committedOffsets(of: configuration.group, in: partitions(of: assignment)) { [weak self] result in
            guard let self, !isClosed, !partitions(of: assignment).isEmpty else { return }
            switch result {
            case .success(let offsets): findEnds(of: assignment, offsets)
            case .failure(let error) where error.isRetriable:
                _ = client.loop.schedule(after: client.configuration.retryBackoff) { [weak self] in
                    self?.fetchOffsets(of: assignment)
                }
            case .failure(let error): fail(error)
            }
        }
    }

    /// Where a partition without a committed offset begins. All records of one that is younger than the member are new to it.
    private func start(of partition: TopicPartition) -> StartPosition? {
        guard let start = configuration.start else { return nil }
        if case .timestamp = start { return start }
        guard let first = firstSeen[partition.topic] else { return start }
        let isReplaced = client.metadata.topics[partition.topic]?.id != first.id
        return isReplaced || partition.partition >= first.partitionCount ? .earliest : start
    }

    /// "The end" is looked up once and committed, or the next owner would skip what has arrived since.
    private func findEnds(of assignment: Int, _ committed: [TopicPartition: GroupOffset]) {
        var wanted: [TopicPartition: StartPosition] = [:]
        let commitsStart = configuration.start == .latest || configuration.commitsAnyStart
        for partition in partitions(of: assignment) where committed[partition] == nil && commitsStart {
            wanted[partition] = start(of: partition)
        }
        let leaderless = wanted.keys.filter { client.metadata.leader(of: $0) == nil }
        if !leaderless.isEmpty, leaderless.count < partitions(of: assignment).count {
            // These become an assignment of their own, so that the others are read while they wait for a leader.
            assignments += 1
            for partition in leaderless {
                starting[partition] = assignments
                wanted[partition] = nil
            }
            findEnds(of: assignments, committed)
        }
        guard !wanted.isEmpty else { return read(partitions(of: assignment), from: committed, ends: [:]) }
        client.listOffsets(wanted, isolationLevel: configuration.fetching.isolationLevel) { [weak self] results in
            guard let self, !isClosed, !partitions(of: assignment).isEmpty else { return }
            let ends = results.filter { self.starting[$0.key] == assignment }.compactMapValues {
                try? $0.get().position
            }
            read(partitions(of: assignment), from: committed, ends: ends)
        }
    }

    private func read(
        _ partitions: [TopicPartition], from offsets: [TopicPartition: GroupOffset], ends: LogPositions
    ) {
        for partition in partitions {
            let committed = offsets[partition]
            if let position = committed?.position ?? ends[partition] {
                consumer.assign(partition, at: position)
            } else if let start = start(of: partition) {
                consumer.assign(partition, from: start)
            } else {
                return fail(
                    ClientError(
                        .broker(.offsetOutOfRange), "group \(configuration.group) has no offset of \(partition)"))
            }
            starting[partition] = nil
            if let history = consumer.positions[partition]?.history {
                commits.add(partition, history: history, committed: committed?.offset)
            }
        }
        if !ends.isEmpty { commitOrWarn(ends) {} }
        delegate?.groupConsumer(self, assigned: partitions)
    }

    private func release(_ partitions: [TopicPartition], areLost: Bool) {
        for partition in partitions { consumer.unassign(partition) }
        pendingReleases += 1
        delegate?.groupConsumer(self, revoking: partitions, areLost: areLost) { [weak self] in
            self?.commitProcessed { [weak self] in
                guard let self else { return }
                for partition in partitions { commits.remove(partition) }
                pendingReleases -= 1
                if pendingReleases == 0, !isClosed { member.released() }
            }
        }
    }

    private func scheduleCommit() {
        _ = client.loop.schedule(after: configuration.commitInterval) { [weak self] in
            guard let self, !isClosed else { return }
            if commits.isIdle { commitProcessed {} }
            scheduleCommit()
        }
    }

    private func commitProcessed(completion: @escaping () -> Void) {
        let offsets = delegate?.processedOffsets(of: self).filter { partition, offset in
            commits.needsCommit(offset, of: partition) && client.metadata.topics[partition.topic] != nil
        }
        commitOrWarn(positions(at: offsets ?? [:]), completion: completion)
    }

    private func commitOrWarn(_ positions: LogPositions, completion: @escaping () -> Void) {
        guard configuration.commitsOffsets else { return completion() }
        commits.commit(positions, within: .seconds(10)) { [weak self] result in
            if let self, case .failure(let error) = result { delegate?.groupConsumer(self, couldNotCommit: error) }
            completion()
        }
    }
}
