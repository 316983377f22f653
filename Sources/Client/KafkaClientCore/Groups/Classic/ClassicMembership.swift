import MartletBytes
import MartletClientMessages
import MartletKafkaProtocol

/// One member of a classic group, as it speaks with the coordinator: no I/O, no clock.
///
/// No two members may read the same partition. By the eager protocol, a member gives up all its partitions before it joins
/// again. By the cooperative one (KIP-429) it keeps them, gives up only those that its new assignment lacks, and then joins
/// once more, so that the leader can hand them on.
struct ClassicMembership {
    enum State: Equatable {
        /// Not in the group. Can become `joining`.
        case outside
        /// JoinGroup is under way, or to be sent again after a wait. Can become `dividing`, `syncing`, `revoking`, `ended`.
        case joining
        /// It leads the group, and the sizes of topics are looked up. Can become `syncing`.
        case dividing
        /// SyncGroup is under way. Can become `stable`, `joining`, `revoking`, `ended`.
        case syncing
        /// It has its partitions. Can become `joining`, `revoking`, `ended`.
        case stable
        /// It gives up partitions before it joins again. Can become `joining`.
        case revoking
        /// It left, or was refused.
        case ended
    }

    /// The next action.
    enum Step: Equatable {
        case join
        /// Again, a little later: with a coordinator that is looked for anew where the one there was is none.
        case joinLater(findingCoordinator: Bool)
        /// Find out how many partitions these topics have, for `divide`.
        case lookUp(topics: [String])
        case sync(assignments: [Name: [UInt8]])
        /// These partitions are added to this member's.
        case adopt([TopicPartition])
        /// Stop reading these partitions, commit their offsets, then `revoked`.
        case revoke([TopicPartition])
        /// Stop reading: the partitions may be another's already, and nothing can be stored. Then `revoked`.
        case abandon
        case findCoordinator
        case fail(ErrorCode)
    }

    let assignor: ClassicAssignor
    private(set) var state = State.outside
    private(set) var memberId = ""
    private(set) var generation: Int32 = -1
    private(set) var isLeader = false
    /// The member's partitions, and the generation that last assigned them.
    private(set) var owned: [TopicPartition] = []
    private(set) var ownedGeneration: Int32 = -1
    /// The members' subscriptions, while this one computes the assignment.
    private var members: [ClassicAssignor.Member] = []
    /// Whether a static leader has come back to a stable group, whose assignment stays as it is (KIP-814).
    private var skipsAssignment = false
    /// The sizes by which this member divided partitions last.
    private var partitionCounts: [String: Int] = [:]

    init(assignor: ClassicAssignor = .range) { self.assignor = assignor }

    mutating func begin() -> [Step] {
        guard state == .outside else { return [] }
        state = .joining
        return [.join]
    }

    // MARK: Joining

    mutating func handleJoinResponse(_ response: JoinGroupResponse) -> [Step] {
        guard state == .joining else { return [] }
        switch response.errorCode {
        case .none: return entered(response)
        case .memberIdRequired:
            memberId = response.memberId
            return [.join]
        case .unknownMemberId where !memberId.isEmpty: return joinAsNewMember()
        case let error where error.isRetriable || error == .rebalanceInProgress:
            return [.joinLater(findingCoordinator: error.meansOtherCoordinator)]
        case let error: return end(error)
        }
    }

    private mutating func entered(_ response: JoinGroupResponse) -> [Step] {
        memberId = response.memberId
        generation = response.generationId
        isLeader = Name(response.leader) == Name(memberId)
        guard isLeader else {
            state = .syncing
            return [.sync(assignments: [:])]
        }
        state = .dividing
        skipsAssignment = response.skipAssignment
        members = response.members.map(ClassicAssignor.Member.init)
        return [.lookUp(topics: Set(members.flatMap(\.topics)).sorted())]
    }

    /// Divides the partitions among the members.
    mutating func divide(_ partitionCounts: [String: Int]) -> [Step] {
        guard state == .dividing else { return [] }
        state = .syncing
        self.partitionCounts = Dictionary(members.flatMap(\.topics).map { ($0, partitionCounts[$0] ?? 0) }) { $1 }
        guard !skipsAssignment else { return [.sync(assignments: [:])] }
        let divided = assignor.assign(members, partitionCounts: partitionCounts)
        // Names and numbers that were read from the wire can be written to it.
        return [.sync(assignments: divided.compactMapValues { try? ConsumerProtocolBytes.bytes(assigning: $0) })]
    }

    mutating func handleSyncResponse(_ response: SyncGroupResponse) -> [Step] {
        guard state == .syncing else { return [] }
        switch response.errorCode {
        case .none:
            guard let partitions = ConsumerProtocolBytes.assignment(response.assignment) else {
                return end(.unknownServerError)
            }
            return adopt(partitions)
        case .rebalanceInProgress:
            state = .joining
            return [.join]
        case .unknownMemberId, .illegalGeneration: return joinAsNewMember()
        case let error where error.isRetriable:
            state = .joining
            return [.joinLater(findingCoordinator: error.meansOtherCoordinator)]
        case let error: return end(error)
        }
    }

    private mutating func adopt(_ assignment: [TopicPartition]) -> [Step] {
        let added = Set(assignment).subtracting(owned).sorted()
        let revoked = Set(owned).subtracting(assignment).sorted()
        owned = assignment
        ownedGeneration = generation
        state = revoked.isEmpty ? .stable : .revoking
        return revoked.isEmpty ? [.adopt(added)] : [.adopt(added), .revoke(revoked)]
    }

    /// The coordinator has removed the member. A cooperative one still has partitions then, which are lost.
    private mutating func joinAsNewMember() -> [Step] {
        guard owned.isEmpty else { return lost() }
        forgetMember()
        state = .joining
        return [.join]
    }

    // MARK: Being a member

    /// Whether it has to send heartbeats.
    var hasSession: Bool { (state == .stable || state == .revoking) && generation >= 0 }

    /// Whether a rebalance is under way, during which the coordinator refuses commits.
    var isRebalancing: Bool { state == .joining || state == .dividing || state == .syncing }

    /// Handles the response to a heartbeat or a commit.
    mutating func handleResponse(_ error: ErrorCode) -> [Step] {
        guard hasSession else { return [] }
        switch error {
        case .rebalanceInProgress: return rejoin()
        case .unknownMemberId, .illegalGeneration: return lost()
        case .fencedInstanceId, .groupAuthorizationFailed, .topicAuthorizationFailed: return end(error)
        case _ where error.meansOtherCoordinator: return [.findCoordinator]
        default: return []
        }
    }

    /// A topic has another number of partitions than when this member divided them.
    mutating func partitionCountsChanged(_ current: [String: Int]) -> [Step] {
        guard state == .stable, isLeader else { return [] }
        let isOther = partitionCounts.contains { topic, count in current[topic].map { $0 != count } ?? false }
        return isOther ? rejoin() : []
    }

    /// The coordinator has not responded for a session timeout, so it will have reassigned the partitions.
    mutating func sessionEnded() -> [Step] { hasSession ? lost() : [] }

    /// Takes part in a rebalance, or starts one. It does nothing unless the member is stable.
    mutating func rejoin() -> [Step] {
        guard state == .stable else { return [] }
        guard assignor != .cooperativeSticky else {
            state = .joining
            return [.join]
        }
        state = .revoking
        return [.revoke(exchange(&owned, with: []))]
    }

    private mutating func lost() -> [Step] {
        forgetMember()
        owned = []
        state = .revoking
        return [.abandon]
    }

    /// The offsets were committed, as far as possible.
    mutating func revoked() -> [Step] {
        guard state == .revoking else { return [] }
        state = .joining
        return [.join]
    }

    /// A request to join or to sync got no response.
    mutating func unreachable() -> [Step] {
        guard isRebalancing else { return [] }
        state = .joining
        return [.joinLater(findingCoordinator: true)]
    }

    mutating func end() { state = .ended }

    private mutating func end(_ error: ErrorCode) -> [Step] {
        state = .ended
        return [.fail(error)]
    }

    private mutating func forgetMember() {
        memberId = ""
        generation = -1
        isLeader = false
    }
}

extension ClassicAssignor.Member {
    fileprivate init(_ member: JoinGroupResponse.JoinGroupResponseMember) {
        let subscription = ConsumerProtocolBytes.subscription(member.metadata) ?? ConsumerProtocolSubscription()
        let owned = subscription.ownedPartitions.flatMap { row in
            row.partitions.map { TopicPartition(topic: row.topic, partition: $0) }
        }
        self.init(
            id: Name(member.memberId), instanceID: member.groupInstanceId.map { Name($0) },
            topics: Set(subscription.topics), owned: owned, generation: subscription.generationId)
    }
}
