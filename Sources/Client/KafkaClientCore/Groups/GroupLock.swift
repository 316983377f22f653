import MartletBytes
import MartletClientMessages
import MartletKafkaConnections
import MartletKafkaProtocol
import MartletNetworking

/// The exclusive use of a group's offsets, for a program that reads them, acts, and commits new ones.
///
/// The holder is the only member of a classic group. It joins with a random protocol name, and a coordinator refuses every
/// member that shares no protocol with the others. The lock ends with the holder's session, and so do its commits.
package final class GroupLock {
    /// The protocol type of such a group. Its offsets are not the positions of a consumer, so it has no lag.
    package static let protocolType = "martlet-lock"
    /// For how long the lock outlives a crashed holder. The second one is Kafka's default, for brokers that refuse the first.
    private static let sessionTimeoutsMs: [Int32] = [10_000, 45_000]
    private static let heartbeatInterval = Interval.seconds(2)

    /// The group's offsets when the lock was acquired.
    package private(set) var offsets: [TopicPartition: GroupOffset] = [:]
    private let client: Client
    private let member: MemberIdentity
    private var heartbeatTimer: ClientTimer?

    private init(_ member: MemberIdentity, client: Client) {
        self.member = member
        self.client = client
    }

    /// Acquires the lock, which needs READ on the group. The caller has to `release` it.
    ///
    /// Fails with NON_EMPTY_GROUP if others hold it throughout the client's `callTimeout`.
    ///
    /// - Parameter waitsLonger: is asked each time before that failure. If it returns true, the wait goes on.
    package static func acquire(
        _ group: String, client: Client, waitsLonger: @escaping () -> Bool,
        completion: @escaping (Result<GroupLock, ClientError>) -> Void
    ) {
        join(group, sessionTimeoutsMs: sessionTimeoutsMs[...], client: client) { joined in
            switch joined {
            case .failure(let error) where error.code == .broker(.nonEmptyGroup):
                guard waitsLonger() else { return completion(.failure(error)) }
                acquire(group, client: client, waitsLonger: waitsLonger, completion: completion)
            case .failure(let error): completion(.failure(error))
            case .success(let member):
                let lock = GroupLock(member, client: client)
                lock.scheduleHeartbeat()
                lock.syncAndFetchOffsets { fetched in
                    switch fetched {
                    case .failure(let error): lock.release { completion(.failure(error)) }
                    case .success(let offsets):
                        lock.offsets = offsets
                        completion(.success(lock))
                    }
                }
            }
        }
    }

    /// Commits offsets. Fails with UNKNOWN_MEMBER_ID if the lock has ended. After a failure some may be committed.
    package func commit(
        _ offsets: [TopicPartition: GroupOffset], completion: @escaping (Result<Void, ClientError>) -> Void
    ) {
        guard !offsets.isEmpty else { return completion(.success(())) }
        var request = OffsetCommitRequest(offsets)
        request.groupId = member.group
        request.memberId = member.id
        request.generationIdOrMemberEpoch = member.epoch
        client.sendToCoordinator(
            of: .group(member.group), request, versions: OffsetCommitRequest.byName, refusal: { $0.firstRetriable },
            completion: { [member] result in
                let outcomes = result.map { $0.outcomes(of: offsets.keys, in: member.group) }
                completion(outcomes.flatMap(\.combined))
            })
    }

    /// Ends the lock. If the coordinator cannot be reached, it ends with the session.
    package func release(completion: @escaping () -> Void) {
        if let timer = heartbeatTimer.take() { client.loop.cancel(timer) }
        var request = LeaveGroupRequest()
        request.groupId = member.group
        request.memberId = member.id
        client.callCoordinator(
            of: .group(member.group), request, timeout: .seconds(5), versions: 0...2, completion: { _ in completion() })
    }

    private static func join(
        _ group: String, sessionTimeoutsMs: ArraySlice<Int32>, client: Client,
        completion: @escaping (Result<MemberIdentity, ClientError>) -> Void
    ) {
        var request = JoinGroupRequest()
        request.groupId = group
        request.protocolType = protocolType
        request.sessionTimeoutMs = sessionTimeoutsMs.first ?? 0
        request.rebalanceTimeoutMs = request.sessionTimeoutMs
        func handle(_ response: JoinGroupResponse) {
            let action = "locking group \(group)"
            switch response.errorCode {
            case .none:
                completion(.success(MemberIdentity(group: group, id: response.memberId, epoch: response.generationId)))
            case .invalidSessionTimeout where sessionTimeoutsMs.count > 1:
                join(group, sessionTimeoutsMs: sessionTimeoutsMs.dropFirst(), client: client, completion: completion)
            case .inconsistentGroupProtocol:
                completion(.failure(ClientError(.broker(.nonEmptyGroup), "\(action): another run is using it")))
            default: completion(.failure(ClientError(response.errorCode, doing: action)))
            }
        }
        // From version 4 on a member gets its id first (KIP-394), and the group would wait for those that it then refuses.
        client.sendToCoordinator(
            of: .group(group), request, versions: 2...3,
            adapt: { request, _ in
                // Each attempt has its own name. Otherwise one whose response was lost would be a second member.
                var offered = JoinGroupRequest.JoinGroupRequestProtocol()
                offered.name = "\(UUID.random(using: &client.generator))"
                request.protocols = [offered]
            },
            refusal: { response in
                // While another holds the lock, the request is retried as if the coordinator were busy.
                let error = response.errorCode
                return error == .inconsistentGroupProtocol ? .coordinatorLoadInProgress : error
            },
            completion: { result in
                switch result {
                case .success(let response): handle(response)
                case .failure(let error): completion(.failure(error))
                }
            })
    }

    /// A sync is a write, so the coordinator that confirms it has all commits of earlier holders. Any other one may be deposed.
    private func syncAndFetchOffsets(
        completion: @escaping (Result<[TopicPartition: GroupOffset], ClientError>) -> Void
    ) {
        var request = SyncGroupRequest()
        request.groupId = member.group
        request.memberId = member.id
        request.generationId = member.epoch
        let key = CoordinatorKey.group(member.group)
        let action = "locking group \(member.group)"
        client.sendToCoordinator(
            of: key, request, versions: 0...3, refusal: { $0.errorCode },
            completion: { [self] result in
                switch result {
                case .failure(let error): completion(.failure(error))
                case .success(let response) where response.errorCode != .none:
                    completion(.failure(ClientError(response.errorCode, doing: action)))
                case .success:
                    let coordinator = client.knownCoordinator(of: key)
                    client.committedOffsets(of: member.group) { [self] offsets in
                        guard client.knownCoordinator(of: key) == coordinator else {
                            return completion(.failure(ClientError(.notCoordinator, doing: action)))
                        }
                        completion(offsets)
                    }
                }
            })
    }

    private func scheduleHeartbeat() {
        heartbeatTimer = client.loop.schedule(after: Self.heartbeatInterval) { [weak self] in
            self?.sendHeartbeat()
            self?.scheduleHeartbeat()
        }
    }

    /// It has a connection of its own, where it does not wait behind a slow produce. The next commit reports a lost lock.
    private func sendHeartbeat() {
        var request = HeartbeatRequest()
        request.groupId = member.group
        request.memberId = member.id
        request.generationId = member.epoch
        let key = CoordinatorKey.group(member.group)
        client.callCoordinator(
            of: key, request, timeout: .seconds(5), purpose: .group,
            completion: { [weak client] result in
                guard case .success(let response) = result else { return }
                if response.errorCode.meansOtherCoordinator { client?.forgetCoordinator(of: key) }
            })
    }
}
