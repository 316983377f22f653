import MartletBytes
import MartletClientMessages
import MartletKafkaConnections
import MartletKafkaProtocol
import MartletNetworking

/// Carries out the steps of `ClassicMembership`.
final class ClassicMember: GroupMember {
    private let client: Client
    private let configuration: GroupConsumerConfiguration
    private var membership: ClassicMembership
    private var topics: [String]
    /// The topics of the last JoinGroup.
    private var joinedTopics: [String] = []
    private var onChange: (MembershipChange) -> Void = { _ in }
    private var isClosed = false
    private var isHeartbeatUnderWay = false
    private var lastResponse: MonotonicTime
    private var joinBackoff: Backoff

    init(client: Client, configuration: GroupConsumerConfiguration) {
        self.client = client
        self.configuration = configuration
        membership = ClassicMembership(assignor: configuration.classicAssignor)
        topics = configuration.topics
        lastResponse = client.loop.now
        joinBackoff = client.configuration.backoff
    }

    var identity: MemberIdentity {
        MemberIdentity(
            group: configuration.group, id: membership.memberId, epoch: membership.generation,
            instanceID: configuration.instanceID)
    }

    func start(_ onChange: @escaping (MembershipChange) -> Void) {
        self.onChange = onChange
        scheduleHeartbeat()
        perform(membership.begin())
    }

    /// The next heartbeat's timer notices the change.
    func subscribe(to topics: [String]) { self.topics = topics }

    func released() { perform(membership.revoked()) }

    func metadataChanged() {
        perform(membership.partitionCountsChanged(client.metadata.topics.mapValues(\.partitions.count)))
    }

    func commitFailed(_ error: ErrorCode, by sender: MemberIdentity) -> ErrorCode {
        // A cooperative member commits during a rebalance too. Its request may then name the generation that has just
        // ended, which does not mean that the member was removed.
        let isOfThisGeneration = sender.epoch == membership.generation
        if isOfThisGeneration { perform(membership.handleResponse(error)) }
        let isInterrupted = [.rebalanceInProgress, .illegalGeneration].contains(error) && !membership.owned.isEmpty
        return isInterrupted && (membership.isRebalancing || !isOfThisGeneration) ? .staleMemberEpoch : error
    }

    func leave(completion: @escaping () -> Void) {
        isClosed = true
        let member = membership.memberId
        membership.end()
        // A static member keeps its place until its session ends.
        guard !member.isEmpty, configuration.instanceID == nil else { return completion() }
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
                lastResponse = client.loop.now
                onChange(.assigned(partitions))
            case .revoke(let partitions): onChange(.revoked(partitions))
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
        purpose: ConnectionPurpose = .group, adapt: @escaping (inout Request, Int16) -> Void = { (_, _) in },
        completion: @escaping (Result<Request.Response, ClientError>) -> Void
    ) {
        client.callCoordinator(
            of: .group(configuration.group), request, timeout: timeout, purpose: purpose,
            adapt: adapt,
            completion: completion)
    }

    private func join() {
        joinedTopics = topics
        var subscription = ConsumerProtocolSubscription()
        subscription.topics = topics
        subscription.generationId = membership.ownedGeneration
        subscription.ownedPartitions = membership.owned.byTopic.map { topic, partitions in
            var row = ConsumerProtocolSubscription.TopicPartition()
            row.topic = topic
            row.partitions = partitions
            return row
        }
        var offered = JoinGroupRequest.JoinGroupRequestProtocol()
        offered.name = membership.assignor.rawValue
        do throws(EncodeError) {
            offered.metadata = try ConsumerProtocolBytes.bytes(subscription, version: 2)
        } catch {
            return perform([.fail(.invalidTopicException)])
        }
        var request = JoinGroupRequest()
        request.groupId = configuration.group
        request.sessionTimeoutMs = Int32(clamping: configuration.sessionTimeout.milliseconds)
        request.rebalanceTimeoutMs = Int32(clamping: configuration.rebalanceTimeout.milliseconds)
        request.memberId = membership.memberId
        request.groupInstanceId = configuration.instanceID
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
        request.groupInstanceId = configuration.instanceID
        request.protocolType = ConsumerProtocolBytes.protocolType
        request.protocolName = membership.assignor.rawValue
        request.assignments = assignments.sorted { $0.key < $1.key }.map { member, bytes in
            SyncGroupRequest.SyncGroupRequestAssignment(memberId: member.text, assignment: bytes)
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
            if topics != joinedTopics { perform(membership.rejoin()) }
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
        request.groupInstanceId = configuration.instanceID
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
