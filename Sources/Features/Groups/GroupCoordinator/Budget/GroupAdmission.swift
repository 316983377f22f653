import MartletBytes
import MartletCollections
import MartletKafkaMessages
import MartletKafkaProtocol
import MartletQuotas

/// Refuses the requests of clients that would add to a group while its budget has no room.
///
/// A request that adds nothing is never refused. So members go on sending heartbeats, rebalancing and committing offsets,
/// however much state a failover has brought.
struct GroupAdmission {
    private static let message = StateKind.groups.refusalMessage
    private static let memberRefusal = MemberRefusal(code: .policyViolation, message: message)

    let store: GroupStore

    /// Returns nil if the command may be handled.
    func refusal(of command: GroupOperation) -> GroupRefusal? {
        if store.ledger.budget.isAmple { return nil }
        guard let (group, owner) = command.charge, !store.ledger.admits(group, for: owner) else { return nil }
        return refusalIfGrowing(command)
    }

    private func refusalIfGrowing(_ command: GroupOperation) -> GroupRefusal? {
        switch command {
        case .joinGroup(let request, let client) where grows(request):
            let response = JoinGroupResponse.refusal(.policyViolation, version: client.version)
            let member = NotedMember(request: request, client: client)
            return refusal(.joinGroup(response), of: member, in: request.group)
        case .syncGroup(let request, _) where grows(request):
            return GroupRefusal(reply: .syncGroup(.refusal(.policyViolation)))
        case .consumerGroupHeartbeat(let request, let client):
            return refusalIfGrowing(request, client: client, reply: GroupReply.consumerGroupHeartbeat)
        case .shareGroupHeartbeat(let request, let client):
            return refusalIfGrowing(request, client: client, reply: GroupReply.shareGroupHeartbeat)
        case .streamsGroupHeartbeat(let request, let client):
            return refusalIfGrowing(request, client: client, reply: GroupReply.streamsGroupHeartbeat)
        case .updateTopologyDescription:
            return GroupRefusal(reply: .updateTopologyDescription(.init(refusing: Self.memberRefusal)))
        case .commitOffsets(let request, _) where grows(request),
            .commitPendingOffsets(let request, _, _, _) where grows(request) || hasPendingOffset(of: request):
            return GroupRefusal(reply: .commitOffsets(.refusal(of: request, .policyViolation)))
        case .shareState(let group, let command, _) where grows(command, in: group):
            return GroupRefusal(reply: .shareState(.failure(Self.memberRefusal)))
        default:
            return nil
        }
    }

    private func refusalIfGrowing<Request: ModernHeartbeat>(
        _ request: Request, client: GroupClient, reply: (Request.Reply) -> GroupReply
    ) -> GroupRefusal? {
        guard grows(request, client: client) else { return nil }
        let member = NotedMember(request: request, client: client)
        return refusal(reply(Request.reply(refusing: Self.memberRefusal)), of: member, in: request.group)
    }

    /// Makes a refusal that the group's history shows.
    private func refusal(_ reply: GroupReply, of member: NotedMember, in group: Name) -> GroupRefusal {
        GroupRefusal(
            reply: reply, memory: .init(group: group, member: member, error: .policyViolation, reason: Self.message))
    }

    // MARK: Whether a request adds state

    private func grows(_ request: JoinGroupRequest) -> Bool {
        let protocols: [ClassicProtocol]?
        switch store.groups[request.group] {
        case nil:
            protocols = nil
        case .classic(let group):
            let id = request.instance.flatMap { group.instances[$0] } ?? request.member
            protocols = group[id]?.protocols
        case .modern(let group):
            let member = request.instance.flatMap(group.staticMember) ?? group.members[request.member]
            protocols = member?.metadata.classic?.protocols
        }
        guard let protocols else { return true }
        return Self.exceeds(request.classicProtocols.byteCount, present: protocols.byteCount)
    }

    private func grows(_ request: SyncGroupRequest) -> Bool {
        guard case .classic(let group) = store.groups[request.group] else { return false }
        // Only the leader's request has assignments. Partitions move between members, so the averages are compared.
        guard !request.assignments.isEmpty, !group.members.isEmpty else { return false }
        let assignedBytes = request.assignments.reduce(0) { $0 + $1.assignment.count }
        let presentBytes = group.members.values.reduce(0) { $0 + $1.assignment.count }
        return Self.exceeds(assignedBytes / group.members.count, present: presentBytes / group.members.count)
    }

    private func grows(_ request: some ModernHeartbeat, client: GroupClient) -> Bool {
        if request.isLeaving { return false }
        let group = store.modernIfAny(request.group)
        let member = request.instance.flatMap { group?.staticMember($0) } ?? group?.members[request.member]
        guard let member else { return request.isJoining }
        var updated = member.metadata
        updated.update(request, client: client)
        return Self.exceeds(updated.byteCount, present: member.metadata.byteCount)
    }

    private func grows(_ request: OffsetCommitRequest) -> Bool {
        request.topics.contains { topic in
            topic.partitions.contains { partition in
                guard let stored = store.offsets[request.group, Name(topic.name), partition.partitionIndex] else {
                    return true
                }
                let metadataBytes = partition.committedMetadata?.utf8.count ?? 0
                return metadataBytes > max(stored.metadata.utf8.count, GroupSizes.offset)
            }
        }
    }

    /// One transaction at a time may replace an offset, whatever the budget says. Further ones add state.
    private func hasPendingOffset(of request: OffsetCommitRequest) -> Bool {
        request.topics.contains { topic in
            topic.partitions.contains { partition in
                let key = PendingOffsets.Key(
                    group: request.group, topic: Name(topic.name), partition: partition.partitionIndex)
                return store.offsets.pending.contains(key)
            }
        }
    }

    private func grows(_ command: ShareStateCommand, in group: Name) -> Bool {
        let states = store.shares.groups[group] ?? [:]
        switch command {
        case .claim(let partition, _, _): return states[partition] == nil
        case .alter(let resets), .start(let resets): return resets.contains { states[$0.partition] == nil }
        case .write, .read, .delete: return false
        }
    }

    /// Whether a member's subscription or assignment counts as growth. Their sizes change a little with each rebalance,
    /// which has to go on. So a member may always have up to twice its fixed size.
    private static func exceeds(_ bytes: Int, present: Int) -> Bool { bytes > max(present, 2 * GroupSizes.member) }
}

extension GroupOperation {
    /// The group to which the command may add state, and the user who asks for that. It is nil for the broker's own work
    /// and for commands that never add state.
    var charge: (group: Name, owner: StateOwner)? {
        func charge(_ group: String, to owner: StateOwner?) -> (group: Name, owner: StateOwner)? {
            owner.map { (Name(group), $0) }
        }
        return switch self {
        case .joinGroup(let request, let client): charge(request.groupId, to: client.owner)
        case .syncGroup(let request, let client): charge(request.groupId, to: client.owner)
        case .consumerGroupHeartbeat(let request, let client): charge(request.groupId, to: client.owner)
        case .shareGroupHeartbeat(let request, let client): charge(request.groupId, to: client.owner)
        case .streamsGroupHeartbeat(let request, let client): charge(request.groupId, to: client.owner)
        case .commitOffsets(let request, let client): charge(request.groupId, to: client.owner)
        case .commitPendingOffsets(let request, _, _, let owner): charge(request.groupId, to: owner)
        case .shareState(let group, _, let owner): charge(group.text, to: owner)
        // Only a member sends it, so the group exists and its owner pays.
        case .updateTopologyDescription(let request): charge(request.groupId, to: .anonymous)
        default: nil
        }
    }
}
