public import MartletBytes
import MartletCollections
import MartletCoordination
public import MartletKafkaMessages
public import MartletKafkaProtocol

/// Handles JoinGroup for classic groups.
struct ClassicJoinHandler {
    let store: GroupStore
    let history: GroupEventRecorder
    let rebalancer: ClassicRebalancer
    let membership: ClassicMembership

    /// How long the first join of a member may wait for its response, in milliseconds. The member has no id yet, so it
    /// cannot send heartbeats.
    static let newMemberTimeout: Int64 = 300_000

    /// Handles the first join of a group that does not exist.
    func create(
        for request: JoinGroupRequest, client: GroupClient, token: ReplyToken, effects: inout Effects<GroupMachine>
    ) {
        guard request.member.isEmpty else {
            return refuseUnknown(request, client: client, token: token, effects: &effects)
        }
        let group = ClassicGroup()
        // Nothing of the new group is stored yet, so no failed write can revert it.
        store.groups.set(request.group, to: .classic(group), in: .loaded)
        join(group: group, request: request, client: client, token: token, effects: &effects)
    }

    func join(
        group: ClassicGroup, request: JoinGroupRequest, client: GroupClient, token: ReplyToken,
        effects: inout Effects<GroupMachine>
    ) {
        guard hasCapacity(group, for: request.member) else {
            if !request.member.isEmpty {
                membership.removeMember(request.member, of: group, groupID: request.group, effects: &effects)
            }
            refuseFull(request, client: client, verb: "has", token: token, effects: &effects)
            return rebalancer.completeJoinIfAllJoined(groupID: request.group, group: group, effects: &effects)
        }
        guard group.accepts(protocolType: Name(request.protocolType), protocols: request.classicProtocols) else {
            return refuse(
                request, client: client, error: .inconsistentGroupProtocol, reason: group.mismatch(request),
                token: token, effects: &effects)
        }
        let waiting = ClassicMember.Waiting(token: token, version: client.version)
        if request.member.isEmpty {
            joinNew(group: group, request: request, client: client, waiting: waiting, effects: &effects)
        } else {
            joinAgain(group: group, request: request, client: client, waiting: waiting, effects: &effects)
        }
        rebalancer.completeJoinIfAllJoined(groupID: request.group, group: group, effects: &effects)
    }

    private func hasCapacity(_ group: ClassicGroup, for member: Name) -> Bool {
        switch group.state {
        case .empty: true
        case .preparing: group[member]?.isJoining == true || group.joiningCount < store.rules.maximumSize
        case .completing, .stable: group[member] != nil || group.members.count < store.rules.maximumSize
        }
    }

    // MARK: Refusing

    private func refuse(
        _ request: JoinGroupRequest, client: GroupClient, error: ErrorCode, reason: String, token: ReplyToken,
        effects: inout Effects<GroupMachine>
    ) {
        history.noteRefusal(
            error, reason: reason, member: NotedMember(request: request, client: client), of: request.group, effects.now
        )
        effects.reply(token, .joinGroup(.refusal(error, member: request.member, version: client.version)))
    }

    func refuseUnknown(
        _ request: JoinGroupRequest, client: GroupClient, token: ReplyToken, effects: inout Effects<GroupMachine>
    ) {
        refuse(
            request, client: client, error: .unknownMemberId, reason: "the group has no member with this id",
            token: token, effects: &effects)
    }

    /// - Parameter verb: what the group did for the largest number of members: it "has" them, or "gave ids to" them.
    private func refuseFull(
        _ request: JoinGroupRequest, client: GroupClient, verb: String, token: ReplyToken,
        effects: inout Effects<GroupMachine>
    ) {
        let reason = "the group \(verb) as many members as group.max.size allows, \(store.rules.maximumSize)"
        history.noteRefusal(
            .groupMaxSizeReached, reason: reason, member: NotedMember(request: request, client: client),
            of: request.group, effects.now)
        effects.reply(token, .joinGroup(.refusal(.groupMaxSizeReached, version: client.version)))
    }

    // MARK: New members

    private func joinNew(
        group: ClassicGroup, request: JoinGroupRequest, client: GroupClient, waiting: ClassicMember.Waiting,
        effects: inout Effects<GroupMachine>
    ) {
        let id: Name = "\(request.groupInstanceId ?? client.clientID)-\(effects.makeID().hyphenated)"
        if let instance = request.instance, let old = group.instances[instance] {
            return replace(
                in: group, memberID: old, by: id, request: request, client: client, waiting: waiting, effects: &effects)
        }
        // Since version 4 a new member gets its id first and then joins with it. A client that repeats its join does
        // not add a second member then (KIP-394).
        if client.version >= 4, request.groupInstanceId == nil {
            guard group.pendingMembers.count < store.rules.maximumSize else {
                return refuseFull(request, client: client, verb: "gave ids to", token: waiting.token, effects: &effects)
            }
            group.addPendingMember(id)
            effects.schedule(
                .classicMember(request.group, member: id), after: Int64(request.sessionTimeoutMs))
            return effects.reply(
                waiting.token, .joinGroup(.refusal(.memberIdRequired, member: id, version: client.version)))
        }
        add(
            ClassicMember(request: request, client: client, id: id), to: group, request: request, waiting: waiting,
            effects: &effects)
    }

    private func add(
        _ member: ClassicMember, to group: ClassicGroup, request: JoinGroupRequest, waiting: ClassicMember.Waiting,
        effects: inout Effects<GroupMachine>
    ) {
        var member = member
        member.joining = waiting
        group.initialJoin?.hasNewMember = true
        group.add(member)
        effects.schedule(.classicMember(request.group, member: member.id), after: Self.newMemberTimeout)
        let reason = request.reason ?? "a new member joined"
        history.note(.joined, member: member.noted, reason: reason, of: request.group, group: group, effects.now)
        rebalancer.rebalance(
            groupID: request.group, group: group, because: "member \(member.id) joined: \(reason)", by: member.noted,
            effects: &effects)
    }

    // MARK: Known members

    private func joinAgain(
        group: ClassicGroup, request: JoinGroupRequest, client: GroupClient, waiting: ClassicMember.Waiting,
        effects: inout Effects<GroupMachine>
    ) {
        let id = request.member
        if group.pendingMembers.contains(id), request.groupInstanceId == nil {
            return add(
                ClassicMember(request: request, client: client, id: id), to: group, request: request, waiting: waiting,
                effects: &effects)
        }
        let error = group.check(memberID: id, instanceID: request.instance)
        guard error == .none, let member = group[id], group.state != .empty else {
            guard error == .fencedInstanceId, let holder = request.instance.flatMap({ group.instances[$0] }) else {
                return refuseUnknown(request, client: client, token: waiting.token, effects: &effects)
            }
            return refuse(
                request, client: client, error: error,
                reason: "another process has this instance id now, as member \(holder)", token: waiting.token,
                effects: &effects)
        }
        let isUnchanged = member.protocols == request.classicProtocols
        switch group.state {
        case .empty, .preparing:
            rejoin(
                group: group, member: member, request: request, client: client, waiting: waiting, because: nil,
                effects: &effects)
        case .completing where isUnchanged, .stable where isUnchanged && group.leader != id:
            // The member may have missed the response to its last join.
            group.renewSession(of: id, in: request.group, effects: &effects)
            effects.reply(waiting.token, .joinGroup(group.joined(id, version: client.version)))
        case .completing:
            rejoin(
                group: group, member: member, request: request, client: client, waiting: waiting,
                because: "changed its subscription", effects: &effects)
        case .stable:
            let reason = isUnchanged ? "the leader asked for it" : "changed its subscription"
            rejoin(
                group: group, member: member, request: request, client: client, waiting: waiting,
                because: request.reason ?? reason, effects: &effects)
        }
    }

    /// - Parameter reason: nil if a rebalance is under way already.
    private func rejoin(
        group: ClassicGroup, member: ClassicMember, request: JoinGroupRequest, client: GroupClient,
        waiting: ClassicMember.Waiting, because reason: String?, effects: inout Effects<GroupMachine>
    ) {
        var member = member
        member.update(request, client: client)
        // The new join replaces an earlier one that still waits. The error that is sent for the earlier one leaves the
        // client its id.
        if let earlier = member.joining {
            effects.reply(
                earlier.token,
                .joinGroup(.refusal(.rebalanceInProgress, member: member.id, version: earlier.version)))
        }
        member.joining = waiting
        group[member.id] = member
        if let reason {
            rebalancer.rebalance(
                groupID: request.group, group: group, because: "member \(member.id) joined again: \(reason)",
                by: member.noted, effects: &effects
            )
        }
    }

    // MARK: A static member that comes back

    private func replace(
        in group: ClassicGroup, memberID old: Name, by id: Name, request: JoinGroupRequest, client: GroupClient,
        waiting: ClassicMember.Waiting, effects: inout Effects<GroupMachine>
    ) {
        guard var member = group[old] else { return }
        let previousLeader = group.leader ?? ""
        if let joining = member.joining {
            effects.reply(joining.token, .joinGroup(.refusal(.fencedInstanceId, member: old, version: joining.version)))
        }
        if let syncing = member.syncing {
            effects.reply(syncing.token, .syncGroup(.refusal(.fencedInstanceId)))
        }
        effects.cancel(.classicMember(request.group, member: old))
        history.note(
            .fenced, member: member.noted, reason: "static member \(request.groupInstanceId ?? "") came back",
            of: request.group, group: group, effects.now)
        member.joining = nil
        member.syncing = nil
        member.update(request, client: client)
        group[old] = member
        group.replace(old, by: id)
        group.renewSession(of: id, in: request.group, effects: &effects)
        switch group.state {
        case .stable where group.selectProtocol() == group.protocolName:
            effects.write(.classicGroup(request.group, group.record(at: effects.now.wall)))
            var response = group.joined(id, version: client.version)
            if client.version >= 9 {
                response.skipAssignment = group.leader == id
            } else {
                // Before version 9 the response cannot tell a leader to skip the assignment. It names the leader's
                // previous id instead, so that the member takes itself for a follower.
                response.leader = previousLeader.text
                response.members = []
            }
            effects.reply(waiting.token, .joinGroup(response))
        case .empty, .preparing:
            group[id]?.joining = waiting
        case .stable, .completing:
            group[id]?.joining = waiting
            rebalancer.rebalance(
                groupID: request.group, group: group,
                because: "static member \(request.groupInstanceId ?? "") came back",
                by: group[id]?.noted, effects: &effects)
        }
    }
}

extension JoinGroupResponse {
    /// - Parameter member: the member id that the response has; empty for errors for which Kafka leaves it out.
    public static func refusal(_ error: ErrorCode, member: Name = "", version: Int16) -> JoinGroupResponse {
        var response = JoinGroupResponse()
        response.errorCode = error
        response.memberId = member.text
        response.protocolName = version >= 7 ? nil : ""
        return response
    }
}

extension SyncGroupResponse {
    public static func refusal(_ error: ErrorCode) -> SyncGroupResponse {
        var response = SyncGroupResponse()
        response.errorCode = error
        return response
    }
}

extension ClassicGroup {
    /// Why a member with the protocols of this request cannot join the group.
    fileprivate func mismatch(_ request: JoinGroupRequest) -> String {
        guard !members.isEmpty, let protocolType else { return "the request names no protocol" }
        guard Name(request.protocolType) == protocolType else {
            return "its protocol type is \(request.protocolType), that of the group is \(protocolType)"
        }
        let offered = request.protocols.map(\.name).joined(separator: ", ")
        return "none of its protocols (\(offered)) is supported by all members"
    }

    /// The response to a member that has joined the generation. Only the leader gets the list of members.
    func joined(_ id: Name, version: Int16) -> JoinGroupResponse {
        var response = JoinGroupResponse()
        response.generationId = generation
        response.protocolType = protocolType?.text
        response.protocolName = protocolName?.text
        response.leader = leader?.text ?? ""
        response.memberId = id.text
        guard leader == id, let protocolName else { return response }
        response.members = orderedMembers.map { member in
            var row = JoinGroupResponse.JoinGroupResponseMember()
            row.memberId = member.id.text
            row.groupInstanceId = member.instanceID?.text
            row.metadata = member.metadata(for: protocolName) ?? []
            return row
        }
        return response
    }
}
