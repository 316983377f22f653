import MartletBytes
import MartletClientMessages
import MartletKafkaConnections
import MartletKafkaProtocol
import MartletNetworking

/// Sends the heartbeats of a `ConsumerMembership`. Each has all fields, so a lost request or response needs no special care.
final class ConsumerMember: GroupMember {
    private let client: Client
    private let configuration: GroupConsumerConfiguration
    private var membership: ConsumerMembership
    private var topics: [String]
    private var onChange: (MembershipChange) -> Void = { _ in }
    private var isClosed = false
    private var isHeartbeatUnderWay = false
    private var timer: ClientTimer?
    private var lastResponse: MonotonicTime
    private var backoff: Backoff

    init(client: Client, configuration: GroupConsumerConfiguration) {
        self.client = client
        self.configuration = configuration
        topics = configuration.topics
        membership = ConsumerMembership(id: "\(UUID.random(using: &client.generator))")
        lastResponse = client.loop.now
        backoff = client.configuration.backoff
    }

    var identity: MemberIdentity {
        MemberIdentity(
            group: configuration.group, id: membership.id, epoch: membership.epoch, instanceID: configuration.instanceID
        )
    }

    func start(_ onChange: @escaping (MembershipChange) -> Void) {
        self.onChange = onChange
        beat()
    }

    func subscribe(to topics: [String]) {
        self.topics = topics
        beat(after: .zero)
    }

    func released() {
        membership.released()
        metadataChanged()
        beat(after: .zero)
    }

    func metadataChanged() {
        guard !isClosed else { return }
        membership.reconcile(topicName: client.metadata.topicName).map(onChange)
        if membership.needsMetadata { client.refreshMetadata() }
    }

    func commitFailed(_ error: ErrorCode, by sender: MemberIdentity) -> ErrorCode {
        // TxnOffsetCommit calls a stale epoch an illegal generation.
        guard [.staleMemberEpoch, .illegalGeneration, .unknownMemberId, .fencedMemberEpoch].contains(error) else {
            return error
        }
        beat(after: .zero)
        return .staleMemberEpoch
    }

    func leave(completion: @escaping () -> Void) {
        isClosed = true
        // With -2 a static member says that it will come back, and its partitions wait for it until its session ends.
        send(request(epoch: configuration.instanceID == nil ? -1 : -2), timeout: .seconds(5)) { _ in completion() }
    }

    private func request(epoch: Int32) -> ConsumerGroupHeartbeatRequest {
        var request = ConsumerGroupHeartbeatRequest()
        request.groupId = configuration.group
        request.memberId = membership.id
        request.memberEpoch = epoch
        request.instanceId = configuration.instanceID
        return request
    }

    private func send(
        _ request: ConsumerGroupHeartbeatRequest, timeout: Interval,
        completion: @escaping (Result<ConsumerGroupHeartbeatResponse, ClientError>) -> Void
    ) {
        client.callCoordinator(
            of: .group(configuration.group), request, timeout: timeout, purpose: .group, completion: completion)
    }

    private func beat(after wait: Interval) {
        timer.map(client.loop.cancel)
        timer = client.loop.schedule(after: wait) { [weak self] in self?.beat() }
    }

    private func beat() {
        guard !isClosed, !isHeartbeatUnderWay, membership.sendsHeartbeats else { return }
        isHeartbeatUnderWay = true
        let claimed = membership.claimed
        var request = request(epoch: membership.epoch)
        request.rebalanceTimeoutMs = Int32(clamping: configuration.rebalanceTimeout.milliseconds)
        request.subscribedTopicNames = topics
        request.serverAssignor = configuration.serverAssignor
        request.topicPartitions = Dictionary(grouping: claimed, by: \.topicID).map { id, keys in
            ConsumerGroupHeartbeatRequest.TopicPartitions(topicId: id, partitions: keys.map(\.partition))
        }
        send(request, timeout: configuration.heartbeatTimeout) { [weak self] result in
            guard let self, !isClosed else { return }
            isHeartbeatUnderWay = false
            switch result {
            case .failure(let error): failed(error)
            case .success(let response) where response.errorCode != .none:
                failed(
                    ClientError(
                        response.errorCode, response.errorMessage, doing: "reading in group \(configuration.group)"))
            case .success(let response) where response.memberEpoch <= 0: failed(.leftOut("the member's epoch"))
            case .success(let response):
                lastResponse = client.loop.now
                backoff.reset()
                membership.handle(response)
                // The coordinator hands out partitions only in responses, so a member without any asks more often.
                let interval = min(max(response.heartbeatIntervalMs, 10), claimed.isEmpty ? 500 : 60_000)
                beat(after: membership.claimed == claimed ? .milliseconds(Int64(interval)) : .zero)
                metadataChanged()
            }
        }
    }

    private func failed(_ error: ClientError) {
        let code = if case .broker(let code) = error.code { code } else { ErrorCode.none }
        let isRemoved =
            [.unknownMemberId, .fencedMemberEpoch].contains(code) || code == .groupIdNotFound && membership.epoch > 0
        // A process that was killed holds its instance id until its session ends, and its successor waits for that.
        let awaitsInstanceID =
            code == .unreleasedInstanceId && client.loop.now - lastResponse < configuration.sessionTimeout + .seconds(5)
        guard isRemoved || awaitsInstanceID || error.isRetriable else { return onChange(.failed(error)) }
        if code.meansOtherCoordinator { client.forgetCoordinator(of: .group(configuration.group)) }
        beat(after: backoff.next(using: &client.generator))
        if isRemoved || client.loop.now - lastResponse >= configuration.sessionTimeout {
            membership.lose().map(onChange)
        }
    }
}
