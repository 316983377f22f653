import MartletBytes
import MartletCoordination
import MartletKafkaMessages
import MartletKafkaProtocol

/// Heartbeats, sessions and leaving in classic groups.
struct ClassicMembership {
    let store: GroupStore
    let history: GroupEventRecorder
    let rebalancer: ClassicRebalancer

    func heartbeat(
        group: ClassicGroup, request: HeartbeatRequest, token: ReplyToken, effects: inout Effects<GroupMachine>
    ) {
        var error = group.check(memberID: request.member, instanceID: request.instance)
        if error == .none, group.state == .empty { error = .unknownMemberId }
        if error == .none, request.generationId != group.generation { error = .illegalGeneration }
        if error == .none {
            group.renewSession(of: request.member, in: request.group, effects: &effects)
            if group.state == .preparing { error = .rebalanceInProgress }
        }
        effects.reply(token, .heartbeat(HeartbeatResponse(error)))
    }

    // MARK: Leaving

    func leave(
        group: ClassicGroup, request: LeaveGroupRequest, client: GroupClient, token: ReplyToken,
        effects: inout Effects<GroupMachine>
    ) {
        var response = LeaveGroupResponse()
        for identity in request.leaving(client.version) {
            let error = leave(identity, group: group, groupID: request.group, effects: &effects)
            response.members.append(identity.left(error))
        }
        rebalancer.completeJoinIfAllJoined(groupID: request.group, group: group, effects: &effects)
        effects.reply(token, .leaveGroup(response.flattened(for: client.version)))
    }

    private func leave(
        _ identity: LeaveGroupRequest.MemberIdentity, group: ClassicGroup, groupID name: Name,
        effects: inout Effects<GroupMachine>
    ) -> ErrorCode {
        var id = identity.member
        if id.isEmpty, let instance = identity.instance {
            guard let current = group.instances[instance] else { return .unknownMemberId }
            id = current
        } else if group.pendingMembers.contains(id) {
            group.removePendingMember(id)
            effects.cancel(.classicMember(name, member: id))
            return .none
        }
        let error = group.check(memberID: id, instanceID: identity.instance)
        guard error == .none else { return error }
        let reason = identity.reason ?? "asked to leave"
        let member = group[id]?.noted
        history.note(.left, member: member, reason: reason, of: name, group: group, effects.now)
        removeMember(id, of: group, groupID: name, effects: &effects)
        rebalancer.rebalance(
            groupID: name, group: group, because: "member \(id) left: \(reason)", by: member, effects: &effects)
        return .none
    }

    /// Removes a member and responds to its waiting requests.
    func removeMember(
        _ id: Name, of group: ClassicGroup, groupID name: Name, effects: inout Effects<GroupMachine>
    ) {
        effects.cancel(.classicMember(name, member: id))
        guard let member = group.remove(id) else { return }
        if let joining = member.joining {
            effects.reply(joining.token, .joinGroup(.refusal(.unknownMemberId, version: joining.version)))
        }
        if let syncing = member.syncing { effects.reply(syncing.token, .syncGroup(.refusal(.unknownMemberId))) }
    }

    func memberExpired(groupID name: Name, memberID id: Name, effects: inout Effects<GroupMachine>) {
        // The group may have become a consumer group since the deadline was set.
        guard case .classic(let group) = store.groups[name] else { return }
        if group.pendingMembers.contains(id) {
            group.removePendingMember(id)
            return rebalancer.completeJoinIfAllJoined(groupID: name, group: group, effects: &effects)
        }
        guard let member = group[id], member.hasSession else { return }
        let reason =
            member.isNew ? "its join got no response" : "no heartbeat for \(member.sessionTimeout) ms"
        history.note(.evicted, member: member.noted, reason: reason, of: name, group: group, effects.now)
        removeMember(id, of: group, groupID: name, effects: &effects)
        rebalancer.rebalance(
            groupID: name, group: group, because: "member \(id) was evicted: \(reason)", by: member.noted,
            effects: &effects)
        rebalancer.completeJoinIfAllJoined(groupID: name, group: group, effects: &effects)
    }

    // MARK: Deadlines

    func loaded(groupID name: Name, group: ClassicGroup, effects: inout Effects<GroupMachine>) {
        startDeadlines(of: name, group: group, effects: &effects)
        if group.members.count > store.rules.maximumSize {
            rebalancer.rebalance(
                groupID: name, group: group, because: "the group has more members than group.max.size allows", by: nil,
                effects: &effects)
        }
    }

    /// Sets the deadlines that are missing.
    func startDeadlines(of name: Name, group: ClassicGroup, effects: inout Effects<GroupMachine>) {
        for member in group.members.values where member.hasSession {
            let timer = GroupTimer.classicMember(name, member: member.id)
            if effects.deadline(of: timer) == nil { effects.schedule(timer, after: member.sessionTimeout) }
        }
        // Deadlines of handed-out ids may have passed while the group was a consumer group. Such ids are dropped.
        for id in group.pendingMembers where effects.deadline(of: .classicMember(name, member: id)) == nil {
            group.removePendingMember(id)
        }
        let wait = max(group.rebalanceTimeout, GroupRules.minimumRetryDelay)
        if group.state == .preparing, effects.deadline(of: .classicJoin(name)) == nil {
            effects.schedule(
                .classicJoin(name), after: group.initialJoin == nil ? wait : store.rules.initialRebalanceDelay)
        }
        if group.isAwaitingSync, effects.deadline(of: .classicSync(name)) == nil {
            effects.schedule(.classicSync(name), after: wait)
        }
    }
}

extension ClassicGroup {
    /// Restarts the session of a member that has shown that it is alive.
    func renewSession(of id: Name, in name: Name, effects: inout Effects<GroupMachine>) {
        guard let member = self[id] else { return }
        effects.schedule(.classicMember(name, member: id), after: member.sessionTimeout)
    }

    /// Responds to all waiting JoinGroup and SyncGroup requests with an error.
    func release(_ error: ErrorCode, effects: inout Effects<GroupMachine>) {
        for var member in orderedMembers where member.isWaiting {
            if let joining = member.joining {
                effects.reply(joining.token, .joinGroup(.refusal(error, member: member.id, version: joining.version)))
            }
            if let syncing = member.syncing { effects.reply(syncing.token, .syncGroup(.refusal(error))) }
            member.joining = nil
            member.syncing = nil
            self[member.id] = member
        }
    }
}

extension HeartbeatResponse {
    init(_ error: ErrorCode) {
        self.init()
        errorCode = error
    }
}

extension LeaveGroupRequest {
    /// The members that are to leave. Up to version 2 a request names one member, without an instance id.
    func leaving(_ version: Int16) -> [MemberIdentity] {
        guard version < 3 else { return members }
        var identity = MemberIdentity()
        identity.memberId = memberId
        return [identity]
    }
}

extension LeaveGroupRequest.MemberIdentity {
    func left(_ error: ErrorCode) -> LeaveGroupResponse.MemberResponse {
        var row = LeaveGroupResponse.MemberResponse()
        row.memberId = memberId
        row.groupInstanceId = groupInstanceId
        row.errorCode = error
        return row
    }
}

extension LeaveGroupResponse {
    /// Up to version 2 the response has one error, that of the one member.
    func flattened(for version: Int16) -> LeaveGroupResponse {
        guard version < 3 else { return self }
        var response = LeaveGroupResponse()
        response.errorCode = errorCode != .none ? errorCode : members.first?.errorCode ?? .none
        return response
    }
}
