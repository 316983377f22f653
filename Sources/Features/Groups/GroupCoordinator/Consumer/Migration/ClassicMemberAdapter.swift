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
        _ group: ModernGroup, _ request: JoinGroupRequest, _ client: GroupClient, _ token: ReplyToken,
        _ effects: inout Effects<GroupMachine>
    ) {
        let id = request.member.isEmpty ? Name(effects.makeID().description) : request.member
        do throws(MemberRefusal) {
            let subscription = try check(request, id, group)
            guard client.version < 4 || !request.memberId.isEmpty || request.groupInstanceId != nil else {
                return effects.reply(token, .joinGroup(.refusal(.memberIdRequired, member: id, client.version)))
            }
            var change = try find(id, request, in: group)
            change.after.metadata.update(request, subscription, client)
            let isLast = request.instance.map { migration.downgrades(byTakingOver: $0, in: group) } ?? false
            let subscriptionChanged = membership.admit(change, to: request.group, client, &effects)
            let owned = ClassicAssignment.partitions(
                subscription.ownedPartitions.map { ($0.topic, $0.partitions) }, store.image.topics)
            if isLast {
                joinDowngraded(id, request, owned, subscriptionChanged, from: group.epoch, token, &effects)
            } else {
                reconciler.retargetIfDue(request.group, &effects)
                reconciler.reconcile(request.group, id, owned, subscriptionChanged, &effects)
                joined(id, request, token, &effects)
                expectMember(id, request, &effects)
            }
        } catch {
            history.noteRefusal(error.code, error.message, NotedMember(request, client), of: request.group, effects.now)
            effects.reply(token, .joinGroup(.refusal(error.code, client.version)))
        }
    }

    private func check(
        _ request: JoinGroupRequest, _ id: Name, _ group: ModernGroup
    ) throws(MemberRefusal) -> ClassicSubscription {
        guard store.rules.migration != .disabled else {
            throw MemberRefusal(.inconsistentGroupProtocol, "the group migration is disabled")
        }
        try membership.checkCapacity(group, for: id)
        guard group.accepts(Name(request.protocolType), request.classicProtocols),
            let subscription = request.classicProtocols.first.flatMap({ ClassicSubscription($0.metadata) })
        else { throw MemberRefusal(.inconsistentGroupProtocol, "the member's protocols are not supported") }
        return subscription
    }

    private func find(
        _ id: Name, _ request: JoinGroupRequest, in group: ModernGroup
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
        _ id: Name, _ request: JoinGroupRequest, _ token: ReplyToken, _ effects: inout Effects<GroupMachine>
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
        _ id: Name, _ request: JoinGroupRequest, _ effects: inout Effects<GroupMachine>
    ) {
        effects.schedule(.consumerSession(request.group, member: id), after: Int64(request.sessionTimeoutMs))
        expectRequest(id, request.group, for: request.timeouts.rebalance, &effects)
    }

    /// Handles the join of the last member of the consumer protocol, which now uses the classic one, and turns the
    /// group into a classic group. The members keep their partitions if each has its target. Otherwise the group
    /// rebalances, since a classic group cannot wait for single partitions.
    ///
    /// - Parameter epoch: the group's epoch before the member joined.
    private func joinDowngraded(
        _ id: Name, _ request: JoinGroupRequest, _ owned: PartitionSet, _ subscriptionChanged: Bool,
        from epoch: Int32, _ token: ReplyToken, _ effects: inout Effects<GroupMachine>
    ) {
        let name = request.group
        let isStale = store.modern(name).assignment.isTargetStale
        if !isStale { reconciler.reconcile(name, id, owned, subscriptionChanged, &effects) }
        joined(id, request, token, &effects)
        migration.downgrade(
            name, generation: epoch, without: [], rebalances: store.modern(name).state != .stable,
            because: "its last member of the consumer protocol goes on with the classic one", &effects)
    }

    // MARK: Sync and heartbeat

    func sync(
        _ group: ModernGroup, _ request: SyncGroupRequest, _ client: GroupClient, _ token: ReplyToken,
        _ effects: inout Effects<GroupMachine>
    ) {
        guard let (member, classic) = group.classicMember(request.member, request.instance) else {
            let error = group.absence(of: request.member, request.instance)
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
            awaitJoin(member, request.group, &effects)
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
            member.current.assigned.withoutEpochs, for: classic.protocols.first?.metadata ?? [], store.image.topics)
        effects.reply(token, .syncGroup(response))
    }

    func heartbeat(
        _ group: ModernGroup, _ request: HeartbeatRequest, _ client: GroupClient, _ token: ReplyToken,
        _ effects: inout Effects<GroupMachine>
    ) {
        var response = HeartbeatResponse()
        if let (member, classic) = group.classicMember(request.member, request.instance) {
            if request.generationId != member.current.epoch {
                response.errorCode = .illegalGeneration
            } else {
                effects.schedule(
                    .consumerSession(request.group, member: member.id), after: Int64(classic.sessionTimeout))
                if group.needsJoin(of: member) {
                    response.errorCode = .rebalanceInProgress
                    awaitJoin(member, request.group, &effects)
                }
            }
        } else {
            response.errorCode = group.absence(of: request.member, request.instance)
        }
        effects.reply(token, .heartbeat(response))
    }

    /// Sets the deadline by which a member that is told to join must do so. Telling it again does not prolong the
    /// deadline.
    private func awaitJoin(
        _ member: ModernMember, _ name: Name, _ effects: inout Effects<GroupMachine>
    ) {
        guard !store.awaited.contains(.consumerRebalance(name, member: member.id)) else { return }
        expectRequest(member.id, name, for: Int64(member.metadata.rebalanceTimeout), &effects)
    }

    private func expectRequest(
        _ member: Name, _ name: Name, for wait: Int64, _ effects: inout Effects<GroupMachine>
    ) {
        let timer = GroupTimer.consumerRebalance(name, member: member)
        store.awaited.insert(timer)
        effects.schedule(timer, after: wait)
    }

    // MARK: Leave

    func leave(
        _ group: ModernGroup, _ request: LeaveGroupRequest, _ client: GroupClient, _ token: ReplyToken,
        _ effects: inout Effects<GroupMachine>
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
        membership.removeMembers(leaving, of: request.group, .left, because: reason ?? "asked to leave", &effects)
        effects.reply(token, .leaveGroup(response.flattened(for: client.version)))
    }
}

extension ModernGroup {
    /// Whether a member with these protocols can join the other members of the classic protocol.
    func accepts(_ type: Name, _ protocols: [ClassicProtocol]) -> Bool {
        guard type == "consumer" else { return false }
        let others = members.values.compactMap(\.metadata.classic)
        var supporters: [Name: Int] = [:]
        for other in others {
            for name in Set(other.protocols.lazy.map(\.name)) { supporters[name, default: 0] += 1 }
        }
        return protocols.contains { supporters[$0.name] ?? 0 == others.count }
    }

    fileprivate func classicMember(
        _ id: Name, _ instance: Name?
    ) -> (member: ModernMember, classic: ModernMember.ClassicSide)? {
        guard let member = instance.map({ staticMember($0) }) ?? members[id], member.id == id else { return nil }
        return member.metadata.classic.map { (member, $0) }
    }

    /// The error for a request of a classic member that the group does not have.
    fileprivate func absence(of id: Name, _ instance: Name?) -> ErrorCode {
        guard let holder = instance.flatMap({ staticMember($0) }) else { return .unknownMemberId }
        return holder.id == id ? .unknownMemberId : .fencedInstanceId
    }

    /// Whether a member of the classic protocol has to join again, to give up partitions or to get new ones.
    fileprivate func needsJoin(of member: ModernMember) -> Bool {
        if member.current.epoch < assignment.targetEpoch { return true }
        switch member.current.state {
        case .unrevoked: return true
        case .unreleased: return !assignment.isWaiting(member.id, member.current)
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
