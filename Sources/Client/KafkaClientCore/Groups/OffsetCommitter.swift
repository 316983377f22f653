import MartletBytes
import MartletClientMessages
import MartletCollections
import MartletKafkaConnections
import MartletKafkaProtocol
import MartletNetworking

/// Commits a member's offsets while it owns their partitions. One commit at a time, so that none overtakes an earlier one.
final class OffsetCommitter {
    /// Gets the error code of each partition.
    typealias Responded = (Result<[ErrorCode], ClientError>) -> Void
    /// Makes one attempt.
    typealias Sender = (LogPositions, MemberIdentity, @escaping Responded) -> Void

    private struct Commit {
        let offsets: LogPositions
        /// The value of `losses` when it was requested.
        let losses: Int
        let deadline: MonotonicTime
        let send: Sender
        let completion: (Result<Void, ClientError>) -> Void
    }

    /// The member's partitions.
    private(set) var owned: [TopicPartition: ReadHistory] = [:]
    /// What the coordinator is known to have of them.
    private var stored: LogPositions = [:]
    private let client: Client
    private let member: any GroupMember
    private var queue = Deque<Commit>()
    private var isCommitting = false
    private var losses = 0
    /// Whether the coordinator has not known a topic of the present commit.
    private var hasUnknownTopic = false

    init(client: Client, member: any GroupMember) {
        self.client = client
        self.member = member
    }

    var isIdle: Bool { !isCommitting && queue.isEmpty }

    /// Adds a partition to the member's.
    func add(_ partition: TopicPartition, history: ReadHistory, committed: Int64?) {
        owned[partition] = history
        stored[partition] = committed.map(history.position)
    }

    func remove(_ partition: TopicPartition) {
        owned[partition] = nil
        stored[partition] = nil
    }

    /// Whether the partition is the member's, and the coordinator may have another offset for it.
    func needsCommit(_ offset: Int64, of partition: TopicPartition) -> Bool {
        guard let history = owned[partition] else { return false }
        guard isIdle, let stored = stored[partition] else { return true }
        // The first fetch finds the epoch of an offset that was stored without one.
        let lacksEpoch = stored.leaderEpoch < 0 && history.leaderEpoch(before: offset) >= 0
        return stored.offset != offset || stored.topicID != history.topicID || lacksEpoch
    }

    /// Gives a position without an epoch the one that this member has read there, if it has.
    private func addingEpoch(to position: LogPosition, of partition: TopicPartition) -> LogPosition {
        guard position.leaderEpoch < 0, let history = owned[partition] else { return position }
        let isSameTopic = position.topicID.isZero || position.topicID == history.topicID
        return isSameTopic ? history.position(at: position.offset) : position
    }

    /// Pending commits fail, also if the member gets the partitions back: another one may have read them meanwhile.
    func loseAll() {
        owned = [:]
        stored = [:]
        losses += 1
    }

    func close() {
        while let commit = queue.popFirst() {
            commit.completion(.failure(ClientError(.closed, "the consumer is closed")))
        }
    }

    /// Without offsets it only waits for the earlier commits.
    func commit(
        _ offsets: LogPositions, within timeout: Interval? = nil, by sender: Sender? = nil,
        completion: @escaping (Result<Void, ClientError>) -> Void
    ) {
        let deadline = client.loop.now + (timeout ?? client.configuration.callTimeout)
        var positions = LogPositions()
        for (partition, position) in offsets { positions[partition] = addingEpoch(to: position, of: partition) }
        queue.append(
            Commit(
                offsets: positions, losses: losses, deadline: deadline, send: sender ?? client.commitOffsets,
                completion: completion))
        startNext()
    }

    private func startNext() {
        guard !isCommitting, let commit = queue.popFirst() else { return }
        isCommitting = true
        hasUnknownTopic = false
        client.retrying(timeout: commit.deadline - client.loop.now, round: { self.attempt(commit, $0) }) {
            [self] result in
            let isStored = (try? result.get()) != nil
            for (partition, offset) in commit.offsets where owned[partition] != nil {
                stored[partition] = isStored ? offset : nil
            }
            isCommitting = false
            commit.completion(result)
            if !queue.isEmpty { client.loop.atEndOfTick(startNext) }
        }
    }

    /// The offset of a deleted topic must neither hold up the others, nor be stored for a new topic with that name.
    private func isDeleted(topic name: String, id: UUID) -> Bool {
        guard let current = client.metadata.topics[name]?.id else { return hasUnknownTopic && client.isMissing(name) }
        return !id.isZero && !current.isZero && id != current
    }

    private func attempt(_ commit: Commit, _ responded: @escaping (Result<Void, ClientError>) -> Void) {
        let offsets = commit.offsets.filter { !isDeleted(topic: $0.key.topic, id: $0.value.topicID) }
        guard !offsets.isEmpty else { return responded(.success(())) }
        let what = "committing offsets of group \(member.identity.group)"
        if let partition = commit.offsets.keys.filter({ owned[$0] == nil || commit.losses != losses }).min() {
            return responded(.failure(ClientError(.partitionsLost, "\(what): \(partition) is not this member's")))
        }
        let sender = member.identity
        commit.send(offsets, sender) { [self] result in
            if case .success(let codes) = result,
                codes.contains(.unknownTopicOrPartition) || codes.contains(.unknownTopicId)
            {
                hasUnknownTopic = true
                client.refreshMetadata()
            }
            responded(
                result.flatMap { codes in
                    guard let code = codes.first(where: { $0 != .none }) else {
                        return codes.count == offsets.count ? .success(()) : .failure(.leftOut("a partition"))
                    }
                    return .failure(ClientError(member.commitFailed(code, by: sender), doing: what))
                })
        }
    }
}

extension Client {
    /// Whether the last metadata says that the topic does not exist.
    package func isMissing(_ topic: String) -> Bool { metadata.topicErrors[topic] == .unknownTopicOrPartition }

    fileprivate func commitOffsets(
        _ offsets: LogPositions, as member: MemberIdentity, completion: @escaping OffsetCommitter.Responded
    ) {
        var request = OffsetCommitRequest(offsets.mapValues { GroupOffset($0) })
        // With ids (version 10) the coordinator refuses the offsets of a topic whose deletion this client has not seen yet.
        let topicIDs = Dictionary(offsets.map { ($0.key.topic, $0.value.topicID) }) { first, _ in first }
        for index in request.topics.indices {
            request.topics[index].topicId = topicIDs[request.topics[index].name] ?? .zero
        }
        request.groupId = member.group
        request.memberId = member.id
        request.generationIdOrMemberEpoch = member.epoch
        request.groupInstanceId = member.instanceID
        callCoordinator(
            of: .group(member.group), request, timeout: min(configuration.requestTimeout, .seconds(10)),
            versions: topicIDs.values.contains(.zero) ? OffsetCommitRequest.byName : OffsetCommitRequest.versions
        ) {
            completion(self.commitErrors($0.map { $0.topics.flatMap(\.partitions).map(\.errorCode) }, of: member.group))
        }
    }

    /// Reads the codes of a response to a commit, and notes if the coordinator has moved.
    func commitErrors(_ errors: Result<[ErrorCode], ClientError>, of group: String) -> Result<[ErrorCode], ClientError>
    {
        if (try? errors.get())?.contains(where: \.meansOtherCoordinator) == true {
            forgetCoordinator(of: .group(group))
        }
        return errors
    }
}
