import Bytes
import KafkaConnections
import KafkaMessages
import KafkaProtocol
import Runtime

/// Carries out the steps of `ClassicMembership`.
final class ClassicMember: GroupMember {
    private let client: Client
    private let configuration: GroupConsumerConfiguration
    private var membership = ClassicMembership()
    private var onChange: (MembershipChange) -> Void = { _ in }
    private var assignment: [TopicPartition] = []
    private var isClosed = false
    private var isHeartbeatUnderWay = false
    private var lastResponse: MonotonicTime
    private var joinBackoff: Backoff

    init(client: Client, configuration: GroupConsumerConfiguration) {
        (self.client, self.configuration) = (client, configuration)
        (lastResponse, joinBackoff) = (client.loop.now, client.configuration.backoff)
    }

    var identity: MemberIdentity {
        MemberIdentity(group: configuration.group, id: membership.memberId, epoch: membership.generation)
    }

    func start(_ onChange: @escaping (MembershipChange) -> Void) {
        self.onChange = onChange
        scheduleHeartbeat()
        perform(membership.begin())
    }

    func released() { perform(membership.revoked()) }

    func metadataChanged() {
        perform(membership.partitionCountsChanged(client.metadata.topics.mapValues(\.partitions.count)))
    }

    func commitFailed(_ error: ErrorCode) -> ErrorCode {
        perform(membership.handleResponse(error))
        return error
    }

    func leave(completion: @escaping () -> Void) {
        isClosed = true
        let member = membership.memberId
        membership.end()
        guard !member.isEmpty else { return completion() }
        var identity = LeaveGroupRequest.MemberIdentity()
        identity.memberId = member
        identity.reason = "the consumer is closed"
        let group = configuration.group
        // The group's connection may be blocked by a rebalance, which would delay later requests.
        sendToCoordinator(
            LeaveGroupRequest(), timeout: .seconds(5), purpose: .general,
            adapt: { (request, version) in
                request.groupId = group
                if version >= 3 { request.members = [identity] } else { request.memberId = member }
            }, completion: { _ in completion() })
    }

    private func perform(_ steps: [ClassicMembership.Step]) {
        for step in steps where !isClosed {
            switch step {
            case .join: join()
            case .joinLater(let isElsewhere):
                if isElsewhere { client.forgetCoordinator(of: .group(configuration.group)) }
                let wait = joinBackoff.next(using: &client.generator)
                _ = client.loop.schedule(after: wait) { [weak self] in
                    guard let self, !isClosed, membership.state == .joining else { return }
                    join()
                }
            case .lookUp(let topics): lookUp(topics)
            case .sync(let assignments): sync(assignments)
            case .adopt(let partitions):
                (lastResponse, assignment) = (client.loop.now, partitions)
                onChange(.assigned(partitions))
            case .revoke: onChange(.revoked(assignment))
            case .abandon: onChange(.lost)
            case .findCoordinator: client.forgetCoordinator(of: .group(configuration.group))
            case .fail(let error):
                onChange(.failed(ClientError(error, doing: "reading in group \(configuration.group)")))
            }
        }
    }

    /// Sends a request to the coordinator once; by default on a connection where nothing else waits behind a rebalance.
    private func sendToCoordinator<Request: KafkaRequest>(
        _ request: Request, timeout: Interval,
        purpose: Client.Purpose = .group, adapt: @escaping (inout Request, Int16) -> Void = { (_, _) in },
        completion: @escaping (Result<Request.Response, ClientError>) -> Void
    ) {
        client.callCoordinator(
            of: .group(configuration.group), request, timeout: timeout, purpose: purpose,
            adapt: adapt,
            completion: completion)
    }

    private func join() {
        var subscription = ConsumerProtocolSubscription()
        subscription.topics = configuration.topics.sorted()
        var offered = JoinGroupRequest.JoinGroupRequestProtocol()
        offered.name = RangeAssignment.name
        do throws(EncodeError) {
            offered.metadata = try ConsumerProtocolBytes.bytes(subscription, version: 1)
        } catch {
            return perform([.fail(.invalidTopicException)])
        }
        var request = JoinGroupRequest()
        request.groupId = configuration.group
        request.sessionTimeoutMs = Int32(clamping: configuration.sessionTimeout.milliseconds)
        request.rebalanceTimeoutMs = Int32(clamping: configuration.rebalanceTimeout.milliseconds)
        request.memberId = membership.memberId
        request.protocolType = ConsumerProtocolBytes.protocolType
        request.protocols = [offered]
        // The coordinator responds when all members have joined, or their time is up.
        sendToCoordinator(request, timeout: configuration.rebalanceTimeout + .seconds(5)) { [weak self] result in
            guard let self, !isClosed else { return }
            switch result {
            case .success(let response):
                if response.errorCode == .none { joinBackoff.reset() }
                perform(membership.handleJoinResponse(response))
            case .failure(let error): unreachable(error)
            }
        }
    }

    private func unreachable(_ error: ClientError) {
        guard !error.isRetriable else { return perform(membership.unreachable()) }
        onChange(.failed(error))
    }

    private func lookUp(_ topics: [String]) {
        client.track(topics: topics)
        client.describeCluster(topics: topics) { [weak self] result in
            guard let self, !isClosed else { return }
            switch result {
            case .success(let cluster): perform(membership.divide(cluster.topics.mapValues(\.partitions.count)))
            case .failure(let error): unreachable(error)
            }
        }
    }

    private func sync(_ assignments: [Name: [UInt8]]) {
        var request = SyncGroupRequest()
        request.groupId = configuration.group
        request.generationId = membership.generation
        request.memberId = membership.memberId
        request.protocolType = ConsumerProtocolBytes.protocolType
        request.protocolName = RangeAssignment.name
        request.assignments = assignments.sorted { $0.key < $1.key }.map { member, bytes in
            var row = SyncGroupRequest.SyncGroupRequestAssignment()
            (row.memberId, row.assignment) = (member.text, bytes)
            return row
        }
        sendToCoordinator(request, timeout: configuration.rebalanceTimeout + .seconds(5)) { [weak self] result in
            guard let self, !isClosed else { return }
            switch result {
            case .success(let response): perform(membership.handleSyncResponse(response))
            case .failure(let error): unreachable(error)
            }
        }
    }

    private func scheduleHeartbeat() {
        _ = client.loop.schedule(after: configuration.heartbeatInterval) { [weak self] in
            guard let self, !isClosed else { return }
            if membership.hasSession { beat() }
            // Only the leader can start the rebalance for a new topic or partition.
            if membership.isLeader { client.refreshMetadata() }
            scheduleHeartbeat()
        }
    }

    private func beat() {
        guard client.loop.now - lastResponse < configuration.sessionTimeout else {
            return perform(membership.sessionEnded())
        }
        guard !isHeartbeatUnderWay else { return }
        isHeartbeatUnderWay = true
        var request = HeartbeatRequest()
        request.groupId = configuration.group
        request.generationId = membership.generation
        request.memberId = membership.memberId
        let generation = membership.generation
        sendToCoordinator(request, timeout: configuration.heartbeatTimeout) { [weak self] result in
            guard let self else { return }
            isHeartbeatUnderWay = false
            guard !isClosed, membership.generation == generation, case .success(let response) = result else { return }
            let error = response.errorCode
            if error == .none || error == .rebalanceInProgress { lastResponse = client.loop.now }
            perform(membership.handleResponse(error))
        }
    }
}
