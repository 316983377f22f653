import MartletBytes
import MartletCollections
import MartletCoordination
import MartletKafkaMessages
import MartletKafkaProtocol
import MartletMetadata

/// Handles the requests of members of a consumer group that use the classic protocol. The broker acts as their leader:
/// JoinGroup returns the member's epoch, and SyncGroup its partitions, both without waiting for other members.
struct ClassicMemberAdapter {
    let store: GroupStore
    let history: GroupEventRecorder
    let reconciler: ModernReconciler
    let migration: GroupMigration
    let membership: ModernMembership

    // MARK: Join

    func join(
        group: ModernGroup, request: JoinGroupRequest, client: GroupClient, token: ReplyToken,
        effects: inout Effects<GroupMachine>
    ) {
        let id = request.member.isEmpty ? Name(effects.makeID().description) : request.member
        do throws(MemberRefusal) {
            let subscription = try check(request, memberID: id, group: group)
            guard client.version < 4 || !request.memberId.isEmpty || request.groupInstanceId != nil else {
                return effects.reply(
                    token, .joinGroup(.refusal(.memberIdRequired, member: id, version: client.version)))
            }
            var change = try find(memberID: id, request: request, in: group)
            change.after.metadata.update(request, subscription: subscription, client: client)
            let isLast = request.instance.map { migration.downgrades(byTakingOver: $0, in: group) } ?? false
            let subscriptionChanged = membership.admit(change, to: request.group, client: client, effects: &effects)
            let owned = ClassicAssignment.partitions(
                subscription.ownedPartitions.map { ($0.topic, $0.partitions) }, topics: store.image.topics)
            if isLast {
                joinDowngraded(
                    memberID: id, request: request, owned: owned, subscriptionChanged: subscriptionChanged,
                    from: group.epoch, token: token, effects: &effects)
            } else {
                reconciler.retargetIfDue(groupID: request.group, effects: &effects)
                reconciler.reconcile(
                    groupID: request.group, memberID: id, owned: owned, subscriptionChanged: subscriptionChanged,
                    effects: &effects)
                joined(memberID: id, request: request, token: token, effects: &effects)
                expectMember(memberID: id, request: request, effects: &effects)
            }
        } catch {
            history.noteRefusal(
                error.code, reason: error.message, member: NotedMember(request: request, client: client),
                of: request.group, effects.now)
            effects.reply(token, .joinGroup(.refusal(error.code, version: client.version)))
        }
    }

    private func check(
        _ request: JoinGroupRequest, memberID id: Name, group: ModernGroup
    ) throws(MemberRefusal) -> ClassicSubscription {
        guard store.rules.migration != .disabled else {
            throw MemberRefusal(code: .inconsistentGroupProtocol, message: "the group migration is disabled")
        }
        try membership.checkCapacity(group, for: id)
        guard group.accepts(protocolType: Name(request.protocolType), protocols: request.classicProtocols),
            let subscription = request.classicProtocols.first.flatMap({ ClassicSubscription($0.metadata) })
        else {
            throw MemberRefusal(code: .inconsistentGroupProtocol, message: "the member's protocols are not supported")
        }
        return subscription
    }

    private func find(
        memberID id: Name, request: JoinGroupRequest, in group: ModernGroup
    ) throws(MemberRefusal) -> MemberChange {
        guard let instance = request.instance else {
            let member = group.members[id] ?? ModernMember(id: id)
            return MemberChange(before: member, after: member)
        }
        if request.memberId.isEmpty { return try group.claim(instance, for: id, classic: true) }
        let member = try group.member(id, as: instance)
        return MemberChange(before: member, after: member)
    }

    private func joined(
        memberID id: Name, request: JoinGroupRequest, token: ReplyToken, effects: inout Effects<GroupMachine>
    ) {
        var response = JoinGroupResponse()
        response.memberId = id.text
        response.generationId = store.modern(request.group).members[id]?.current.epoch ?? -1
        response.protocolType = "consumer"
        response.protocolName = request.protocols.first?.name
        effects.reply(token, .joinGroup(response))
    }

    /// Sets the deadlines by which a member that has joined must send a heartbeat and SyncGroup.
    private func expectMember(
        memberID id: Name, request: JoinGroupRequest, effects: inout Effects<GroupMachine>
    ) {
        effects.schedule(.consumerSession(request.group, member: id), after: Int64(request.sessionTimeoutMs))
        expectRequest(from: id, groupID: request.group, for: request.timeouts.rebalance, effects: &effects)
    }

    /// Handles the join of the last member of the consumer protocol, which now uses the classic one, and turns the
    /// group into a classic group. The members keep their partitions if each has its target. Otherwise the group
    /// rebalances, since a classic group cannot wait for single partitions.
    ///
    /// - Parameter epoch: the group's epoch before the member joined.
    private func joinDowngraded(
        memberID id: Name, request: JoinGroupRequest, owned: PartitionSet, subscriptionChanged: Bool,
        from epoch: Int32, token: ReplyToken, effects: inout Effects<GroupMachine>
    ) {
        let name = request.group
        let isStale = store.modern(name).assignment.isTargetStale
        if !isStale {
            reconciler.reconcile(
                groupID: name, memberID: id, owned: owned, subscriptionChanged: subscriptionChanged, effects: &effects)
        }
        joined(memberID: id, request: request, token: token, effects: &effects)
        migration.downgrade(
            groupID: name, generation: epoch, without: [], rebalances: store.modern(name).state != .stable,
            because: "its last member of the consumer protocol goes on with the classic one", effects: &effects)
    }

    // MARK: Sync and heartbeat

    func sync(
        group: ModernGroup, request: SyncGroupRequest, client: GroupClient, token: ReplyToken,
        effects: inout Effects<GroupMachine>
    ) {
        guard let (member, classic) = group.classicMember(id: request.member, instanceID: request.instance) else {
            let error = group.absence(of: request.member, instance: request.instance)
            return effects.reply(token, .syncGroup(.refusal(error)))
        }
        let name = classic.protocols.first?.name
        var error = ErrorCode.none
        if request.generationId != member.current.epoch {
            error = .illegalGeneration
        } else if request.protocolType ?? "consumer" != "consumer"
            || request.protocolName.map({ Name($0) }) ?? name != name
        {
            error = .inconsistentGroupProtocol
        } else if group.assignment.targetEpoch > member.current.epoch, member.current.state != .unrevoked {
            error = .rebalanceInProgress
            awaitJoin(of: member, groupID: request.group, effects: &effects)
        }
        guard error == .none else { return effects.reply(token, .syncGroup(.refusal(error))) }
        let timer = GroupTimer.consumerRebalance(request.group, member: member.id)
        store.awaited.remove(timer)
        effects.cancel(timer)
        effects.schedule(
            .consumerSession(request.group, member: member.id), after: Int64(classic.sessionTimeout))
        var response = SyncGroupResponse()
        response.protocolType = request.protocolType
        response.protocolName = request.protocolName
        response.assignment = ClassicAssignment.write(
            member.current.assigned.withoutEpochs, for: classic.protocols.first?.metadata ?? [],
            topics: store.image.topics)
        effects.reply(token, .syncGroup(response))
    }

    func heartbeat(
        group: ModernGroup, request: HeartbeatRequest, client: GroupClient, token: ReplyToken,
        effects: inout Effects<GroupMachine>
    ) {
        var response = HeartbeatResponse()
        if let (member, classic) = group.classicMember(id: request.member, instanceID: request.instance) {
            if request.generationId != member.current.epoch {
                response.errorCode = .illegalGeneration
            } else {
                effects.schedule(
                    .consumerSession(request.group, member: member.id), after: Int64(classic.sessionTimeout))
                if group.needsJoin(of: member) {
                    response.errorCode = .rebalanceInProgress
                    awaitJoin(of: member, groupID: request.group, effects: &effects)
                }
            }
        } else {
            response.errorCode = group.absence(of: request.member, instance: request.instance)
        }
        effects.reply(token, .heartbeat(response))
    }

    /// Sets the deadline by which a member that is told to join must do so. Telling it again does not prolong the
    /// deadline.
    private func awaitJoin(
        of member: ModernMember, groupID name: Name, effects: inout Effects<GroupMachine>
    ) {
        guard !store.awaited.contains(.consumerRebalance(name, member: member.id)) else { return }
        expectRequest(from: member.id, groupID: name, for: Int64(member.metadata.rebalanceTimeout), effects: &effects)
    }

    private func expectRequest(
        from member: Name, groupID name: Name, for wait: Int64, effects: inout Effects<GroupMachine>
    ) {
        let timer = GroupTimer.consumerRebalance(name, member: member)
        store.awaited.insert(timer)
        effects.schedule(timer, after: wait)
    }

    // MARK: Leave

    func leave(
        group: ModernGroup, request: LeaveGroupRequest, client: GroupClient, token: ReplyToken,
        effects: inout Effects<GroupMachine>
    ) {
        var response = LeaveGroupResponse()
        var leaving: Set<Name> = []
        var reason: String?
        for identity in request.leaving(client.version) {
            do throws(MemberRefusal) {
                leaving.insert(try group.leaving(identity, of: request.group).id)
                reason = reason ?? identity.reason
                response.members.append(identity.left(.none))
            } catch {
                response.members.append(identity.left(error.code))
            }
        }
        membership.removeMembers(
            leaving, of: request.group, kind: .left, because: reason ?? "asked to leave", effects: &effects)
        effects.reply(token, .leaveGroup(response.flattened(for: client.version)))
    }
}

extension ModernGroup {
    /// Whether a member with these protocols can join the other members of the classic protocol.
    func accepts(protocolType type: Name, protocols: [ClassicProtocol]) -> Bool {
        guard type == "consumer" else { return false }
        let others = members.values.compactMap(\.metadata.classic)
        var supporters: [Name: Int] = [:]
        for other in others {
            for name in Set(other.protocols.lazy.map(\.name)) { supporters[name, default: 0] += 1 }
        }
        return protocols.contains { supporters[$0.name] ?? 0 == others.count }
    }

    fileprivate func classicMember(
        id: Name, instanceID instance: Name?
    ) -> (member: ModernMember, classic: ModernMember.ClassicSide)? {
        guard let member = instance.map({ staticMember($0) }) ?? members[id], member.id == id else { return nil }
        return member.metadata.classic.map { (member, $0) }
    }

    /// The error for a request of a classic member that the group does not have.
    fileprivate func absence(of id: Name, instance: Name?) -> ErrorCode {
        guard let holder = instance.flatMap({ staticMember($0) }) else { return .unknownMemberId }
        return holder.id == id ? .unknownMemberId : .fencedInstanceId
    }

    /// Whether a member of the classic protocol has to join again, to give up partitions or to get new ones.
    fileprivate func needsJoin(of member: ModernMember) -> Bool {
        if member.current.epoch < assignment.targetEpoch { return true }
        switch member.current.state {
        case .unrevoked: return true
        case .unreleased: return !assignment.isWaiting(memberID: member.id, current: member.current)
        case .stable, .unknown: return false
        }
    }

    fileprivate func leaving(
        _ identity: LeaveGroupRequest.MemberIdentity, of name: Name
    ) throws(MemberRefusal) -> ModernMember {
        if let instance = identity.instance {
            return try member(
                identity.member.isEmpty ? instances[instance] ?? "" : identity.member, as: instance)
        }
        guard let member = members[identity.member] else { throw .unknownMember(identity.member, of: name) }
        return member
    }
}
