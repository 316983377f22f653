import MartletBytes
import MartletCoordination
import MartletKafkaMessages
import MartletKafkaProtocol

/// The rebalance of a classic group: gather the members, begin a generation, hand out the assignments.
struct ClassicRebalancer {
    let store: GroupStore
    let history: GroupEventRecorder

    /// Begins a rebalance, unless one is gathering members already.
    ///
    /// - Parameter member: the member that caused the rebalance; nil if no single member did.
    func rebalance(
        groupID name: Name, group: ClassicGroup, because reason: String, by member: NotedMember?,
        effects: inout Effects<GroupMachine>
    ) {
        guard group.state != .preparing else { return }
        if group.state == .completing {
            endSync(group: group, groupID: name, error: .rebalanceInProgress, effects: &effects)
        }
        effects.cancel(.classicSync(name))
        if group.state == .empty {
            let delay = store.rules.initialRebalanceDelay(of: name)
            group.initialJoin = .init(remaining: max(group.rebalanceTimeout - delay, 0))
            effects.schedule(.classicJoin(name), after: delay)
        } else {
            effects.schedule(.classicJoin(name), after: group.rebalanceTimeout)
        }
        group.enter(.preparing, at: effects.now.wall)
        history.note(.rebalanceStarted, member: member, reason: reason, of: name, group: group, effects.now)
    }

    func completeJoinIfAllJoined(
        groupID name: Name, group: ClassicGroup, effects: inout Effects<GroupMachine>
    ) {
        guard group.state == .preparing, group.initialJoin == nil, group.isAwaitingNobody else { return }
        completeJoin(groupID: name, group: group, effects: &effects)
    }

    /// Ends the time for joining, or prolongs it if new members have joined an empty group meanwhile.
    func joinPhaseEnded(groupID name: Name, effects: inout Effects<GroupMachine>) {
        guard case .classic(let group) = store.groups[name], group.state == .preparing else { return }
        if let initial = group.initialJoin, initial.hasNewMember, initial.remaining > 0 {
            let delay = min(store.rules.initialRebalanceDelay, initial.remaining)
            group.initialJoin = .init(remaining: max(initial.remaining - store.rules.initialRebalanceDelay, 0))
            return effects.schedule(.classicJoin(name), after: delay)
        }
        completeJoin(groupID: name, group: group, effects: &effects)
    }

    private func completeJoin(
        groupID name: Name, group: ClassicGroup, effects: inout Effects<GroupMachine>
    ) {
        group.initialJoin = nil
        for member in group.orderedMembers where !member.isJoining && member.instanceID == nil {
            effects.cancel(.classicMember(name, member: member.id))
            group.remove(member.id)
            history.note(
                .evicted, member: member.noted, reason: "did not join the rebalance in time", of: name, group: group,
                effects.now)
        }
        group.electJoinedLeader()
        // No member has joined, and only static members are left. The group waits for them until their sessions end.
        guard group.members.isEmpty || group.hasJoinedLeader else {
            return effects.schedule(
                .classicJoin(name), after: max(group.rebalanceTimeout, GroupRules.minimumRetryDelay))
        }
        effects.cancel(.classicJoin(name))
        group.beginGeneration(at: effects.now.wall)
        history.note(
            .rebalanceEnded, member: nil,
            reason: "\(counted(group.members.count, "member")), protocol \(group.protocolName ?? "none")", of: name,
            group: group, effects.now)
        guard !group.members.isEmpty else {
            return effects.write(.classicGroup(name, group.record(at: effects.now.wall)))
        }
        for var member in group.orderedMembers {
            group.pendingSync.insert(member.id)
            if let joining = member.joining {
                effects.reply(joining.token, .joinGroup(group.joined(member.id, version: joining.version)))
            }
            member.joining = nil
            member.isNew = false
            group[member.id] = member
            group.renewSession(of: member.id, in: name, effects: &effects)
        }
        effects.schedule(.classicSync(name), after: group.rebalanceTimeout)
    }

    // MARK: Assignments

    func sync(
        group: ClassicGroup, request: SyncGroupRequest, client: GroupClient, token: ReplyToken,
        effects: inout Effects<GroupMachine>
    ) {
        let error = check(request, group: group)
        guard error == .none else { return effects.reply(token, .syncGroup(.refusal(error))) }
        guard var member = group[request.member] else { return }
        group.pendingSync.remove(member.id)
        if group.pendingSync.isEmpty { effects.cancel(.classicSync(request.group)) }
        if group.state == .stable {
            group.renewSession(of: member.id, in: request.group, effects: &effects)
            return effects.reply(token, .syncGroup(group.synced(member)))
        }
        if let earlier = member.syncing {
            effects.reply(earlier.token, .syncGroup(.refusal(.rebalanceInProgress)))
        }
        member.syncing = .init(token: token, version: client.version)
        group[member.id] = member
        guard group.leader == member.id else { return }
        let given = Dictionary(
            request.assignments.map { (Name($0.memberId), $0.assignment) }, uniquingKeysWith: { _, last in last })
        effects.write(
            .classicGroup(request.group, group.record(assignments: given, at: effects.now.wall)))
        effects.note(.classicGroup(request.group, .assignments(given, generation: group.generation)))
    }

    private func check(_ request: SyncGroupRequest, group: ClassicGroup) -> ErrorCode {
        let error = group.check(memberID: request.member, instanceID: request.instance)
        if error != .none { return error }
        if request.generationId != group.generation { return .illegalGeneration }
        if let type = request.protocolType, Name(type) != group.protocolType { return .inconsistentGroupProtocol }
        // A group has no protocol before its first generation.
        if let name = request.protocolName, Name(name) != group.protocolName ?? Name(name) {
            return .inconsistentGroupProtocol
        }
        switch group.state {
        case .empty: return .unknownMemberId
        case .preparing: return .rebalanceInProgress
        case .completing, .stable: return .none
        }
    }

    func writeEnded(
        groupID name: Name, write: ClassicWrite, failure: CoordinatorFailure?, effects: inout Effects<GroupMachine>
    ) {
        guard case .classic(let group) = store.groups[name], case .assignments(let assignments, let generation) = write,
            group.state == .completing, group.generation == generation
        else { return }
        if let failure {
            endSync(group: group, groupID: name, error: failure.errorCode, effects: &effects)
            return rebalance(
                groupID: name, group: group, because: "the assignment could not be stored", by: nil, effects: &effects)
        }
        group.enter(.stable, at: effects.now.wall)
        history.note(
            .assigned, member: group.leader.flatMap { group[$0] }?.noted, reason: "the leader's assignment is stored",
            of: name, group: group, effects.now)
        for var member in group.orderedMembers {
            member.assignment = assignments[member.id] ?? []
            if let syncing = member.syncing {
                effects.reply(syncing.token, .syncGroup(group.synced(member)))
                member.syncing = nil
                group[member.id] = member
                group.renewSession(of: member.id, in: name, effects: &effects)
            } else {
                group[member.id] = member
            }
        }
    }

    /// Drops all assignments, and responds to the waiting SyncGroup requests with an error.
    private func endSync(
        group: ClassicGroup, groupID name: Name, error: ErrorCode, effects: inout Effects<GroupMachine>
    ) {
        for var member in group.orderedMembers {
            member.assignment = []
            if let syncing = member.syncing {
                effects.reply(syncing.token, .syncGroup(.refusal(error)))
                member.syncing = nil
                effects.schedule(.classicMember(name, member: member.id), after: member.sessionTimeout)
            }
            group[member.id] = member
        }
    }

    /// Ends the time for SyncGroup requests: removes the members that have not sent one, and begins a rebalance.
    func syncPhaseEnded(groupID name: Name, effects: inout Effects<GroupMachine>) {
        guard case .classic(let group) = store.groups[name], group.isAwaitingSync else { return }
        let late = group.pendingSync.sorted()
        for id in late {
            effects.cancel(.classicMember(name, member: id))
            let member = group.remove(id)?.noted
            history.note(
                .evicted, member: member, reason: "did not ask for its assignment in time", of: name, group: group,
                effects.now)
        }
        rebalance(
            groupID: name, group: group, because: "\(counted(late.count, "member")) did not ask for the assignment",
            by: nil, effects: &effects)
        completeJoinIfAllJoined(groupID: name, group: group, effects: &effects)
    }
}

extension ClassicGroup {
    fileprivate func synced(_ member: ClassicMember) -> SyncGroupResponse {
        var response = SyncGroupResponse()
        response.protocolType = protocolType?.text
        response.protocolName = protocolName?.text
        response.assignment = member.assignment
        return response
    }
}
