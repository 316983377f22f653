import Bytes
import KafkaConnections
import KafkaMessages
import KafkaProtocol
import MartletCollections
import Runtime

/// Commits a member's offsets while it owns their partitions. One commit at a time, so that none overtakes an earlier one.
final class OffsetCommitter {
    typealias Offsets = [TopicPartition: Int64]
    /// Gets the error code of each partition.
    typealias Responded = (Result<[ErrorCode], ClientError>) -> Void
    /// Makes one attempt.
    typealias Sender = (Offsets, MemberIdentity, @escaping Responded) -> Void

    private struct Commit {
        let offsets: Offsets
        /// The value of `losses` when it was requested.
        let losses: Int
        let deadline: MonotonicTime
        let send: Sender
        let completion: (Result<Void, ClientError>) -> Void
    }

    /// The member's partitions, with the offset that it has committed last, or -1.
    var owned: Offsets = [:]
    private let client: Client
    private let member: any GroupMember
    private var queue = Deque<Commit>()
    private var isCommitting = false
    private var losses = 0
    /// Whether the coordinator has not known a topic of the present commit.
    private var hasUnknownTopic = false

    init(client: Client, member: any GroupMember) { (self.client, self.member) = (client, member) }

    var isIdle: Bool { !isCommitting && queue.isEmpty }

    /// Pending commits fail, also if the member gets the partitions back: another one may have read them meanwhile.
    func loseAll() {
        owned = [:]
        losses += 1
    }

    func close() {
        while let commit = queue.popFirst() {
            commit.completion(.failure(ClientError(.closed, "the consumer is closed")))
        }
    }

    /// Without offsets it only waits for the earlier commits.
    func commit(
        _ offsets: Offsets, within timeout: Interval? = nil, by sender: Sender? = nil,
        completion: @escaping (Result<Void, ClientError>) -> Void
    ) {
        let deadline = client.loop.now + (timeout ?? client.configuration.callTimeout)
        queue.append(
            Commit(
                offsets: offsets, losses: losses, deadline: deadline, send: sender ?? client.commitOffsets,
                completion: completion))
        startNext()
    }

    private func startNext() {
        guard !isCommitting, let commit = queue.popFirst() else { return }
        (isCommitting, hasUnknownTopic) = (true, false)
        client.retrying(timeout: commit.deadline - client.loop.now, round: { self.attempt(commit, $0) }) {
            [self] result in
            let isStored = (try? result.get()) != nil
            for (partition, offset) in commit.offsets where owned[partition] != nil {
                owned[partition] = isStored ? offset : -1
            }
            isCommitting = false
            commit.completion(result)
            if !queue.isEmpty { client.loop.atEndOfTick(startNext) }
        }
    }

    private func attempt(_ commit: Commit, _ responded: @escaping (Result<Void, ClientError>) -> Void) {
        // A topic that neither the coordinator nor the metadata knows is deleted, and must not hold up the others.
        let offsets = commit.offsets.filter { !hasUnknownTopic || !client.isMissing($0.key.topic) }
        guard !offsets.isEmpty else { return responded(.success(())) }
        let what = "committing offsets of group \(member.identity.group)"
        if let partition = commit.offsets.keys.filter({ owned[$0] == nil || commit.losses != losses }).min() {
            return responded(.failure(ClientError(.partitionsLost, "\(what): \(partition) is not this member's")))
        }
        commit.send(offsets, member.identity) { [self] result in
            if (try? result.get())?.contains(.unknownTopicOrPartition) == true {
                hasUnknownTopic = true
                client.refreshMetadata()
            }
            responded(
                result.flatMap { codes in
                    guard let code = codes.first(where: { $0 != .none }) else {
                        return codes.count == offsets.count ? .success(()) : .failure(.leftOut("a partition"))
                    }
                    return .failure(ClientError(member.commitFailed(code).rawValue, doing: what))
                })
        }
    }
}

extension Client {
    /// Whether the last metadata says that the topic does not exist.
    package func isMissing(_ topic: String) -> Bool { metadata.topicErrors[topic] == .unknownTopicOrPartition }

    fileprivate func commitOffsets(
        _ offsets: OffsetCommitter.Offsets, as member: MemberIdentity, completion: @escaping OffsetCommitter.Responded
    ) {
        var request = OffsetCommitRequest(offsets.mapValues { GroupOffset(offset: $0) })
        (request.groupId, request.memberId, request.generationIdOrMemberEpoch) = (member.group, member.id, member.epoch)
        callCoordinator(
            of: .group(member.group), request, timeout: min(configuration.requestTimeout, .seconds(10)),
            versions: OffsetCommitRequest.byName
        ) {
            completion(self.commitErrors($0.map { $0.topics.flatMap(\.partitions).map(\.errorCode) }, of: member.group))
        }
    }

    /// Reads the codes of a response to a commit, and notes if the coordinator has moved.
    func commitErrors(_ result: Result<[Int16], ClientError>, of group: String) -> Result<[ErrorCode], ClientError> {
        let errors = result.map { $0.map { ErrorCode(rawValue: $0) } }
        if (try? errors.get())?.contains(where: \.meansOtherCoordinator) == true {
            forgetCoordinator(of: .group(group))
        }
        return errors
    }
}
