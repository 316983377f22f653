import MartletBytes
import MartletClocks
import MartletCollections
import MartletCoordination
import MartletKafkaMessages
import MartletKafkaProtocol

/// Handles the heartbeats of consumer, share and streams groups: joining, staying and leaving.
struct ModernHeartbeatHandler {
    let store: GroupStore
    let history: GroupEventRecorder
    let patterns: PatternResolver
    let reconciler: ModernReconciler
    let migration: GroupMigration
    let membership: ModernMembership

    func respond<Request: ModernHeartbeat>(
        to request: Request, client: GroupClient, effects: inout Effects<GroupMachine>
    ) -> Request.Reply {
        do throws(MemberRefusal) {
            let outcome =
                try request.isLeaving
                ? leave(request, effects: &effects) : joinOrStay(request, client: client, effects: &effects)
            return request.reply(outcome, store: store)
        } catch {
            // The history explains why members cannot join. A refused request to leave does not belong there.
            if !request.isLeaving {
                history.noteRefusal(
                    error.code, reason: error.message, member: NotedMember(request: request, client: client),
                    of: request.group, effects.now)
            }
            return Request.reply(refusing: error)
        }
    }

    private func joinOrStay(
        _ request: some ModernHeartbeat, client: GroupClient, effects: inout Effects<GroupMachine>
    ) throws(MemberRefusal) -> HeartbeatOutcome {
        let name = request.group
        let isJoining = request.isJoining
        let opened = try open(for: request)
        let owned = try request.owned(in: opened.group)
        let id = request.member.isEmpty ? Name(effects.makeID().description) : request.member
        if isJoining { try membership.checkCapacity(opened.group, for: id) }
        var change = try find(memberID: id, request: request, in: opened.group, owned: owned)
        try change.before.checkState(owned: owned)
        change.after.metadata.update(request, client: client)
        try patterns.check(of: change, in: opened.group)

        if opened.isNew { create(groupID: name, group: opened.group, effects: &effects) }
        if opened.group.kind == .streams, opened.group.members.isEmpty {
            store.initialDelays[name] = effects.now.clock + .milliseconds(store.settings(of: name).initialDelay)
            store.shutdowns[name] = nil
        }
        let subscriptionChanged = membership.admit(change, to: name, client: client, effects: &effects)
        reconciler.retargetIfDue(groupID: name, effects: &effects)
        reconciler.reconcile(
            groupID: name, memberID: id, owned: owned, subscriptionChanged: subscriptionChanged, effects: &effects)
        effects.schedule(.consumerSession(name, member: id), after: store.settings(of: name).sessionTimeout)

        let member = store.modern(name).members[id] ?? change.after
        // A consumer tells that by a full request.
        let hasMissedResponse = opened.group.kind != .consumer && request.memberEpoch != change.before.current.epoch
        return HeartbeatOutcome(
            memberID: id.text, epoch: member.current.epoch,
            intervalMs: Int32(clamping: store.settings(of: name).heartbeatInterval),
            assigned: member.current.assigned.withoutEpochs,
            isNewAssignment: isJoining || hasMissedResponse
                || member.current.assigned != change.before.current.assigned)
    }

    /// Replaces what has the name now.
    private func create(groupID name: Name, group: ModernGroup, effects: inout Effects<GroupMachine>) {
        switch store.groups[name] {
        case .classic(let classic): migration.convert(groupID: name, classic: classic, to: group, effects: &effects)
        case .modern(let empty): store.removeModern(groupID: name, group: empty, effects: &effects)
        case nil: break
        }
        if group.kind != .consumer { store.write(.kind(name, group.kindValue), effects: &effects) }
    }

    private func leave<Request: ModernHeartbeat>(_ request: Request, effects: inout Effects<GroupMachine>)
        throws(MemberRefusal) -> HeartbeatOutcome
    {
        let name = request.group
        guard let group = store.modernIfAny(name), group.kind == Request.kind else {
            throw store.absence(of: name, as: Request.kind)
        }
        let member: ModernMember
        if let instance = request.instance {
            member = try group.member(request.member, as: instance)
        } else {
            guard let found = group.members[request.member] else {
                throw .unknownMember(request.member, of: name)
            }
            member = found
        }
        if request.memberEpoch == MemberEpoch.away {
            store.write(.consumerCurrent(name, member: member.id, member.current.away.value), effects: &effects)
            history.note(
                .left, member: member.noted, reason: "for a while: it keeps its partitions", of: name, effects.now)
        } else {
            membership.removeMembers([member.id], of: name, kind: .left, because: "asked to leave", effects: &effects)
        }
        return HeartbeatOutcome(memberID: request.memberId, epoch: request.memberEpoch, intervalMs: 0)
    }

    // MARK: Checks

    /// The group that a heartbeat is for: the present one, or the one that the request creates.
    private func open<Request: ModernHeartbeat>(for request: Request) throws(MemberRefusal) -> (
        group: ModernGroup, isNew: Bool
    ) {
        let name = request.group
        let kind = Request.kind
        let isJoining = request.isJoining
        if kind != .share, store.isShareGroup(name) {
            throw MemberRefusal(code: .groupIdNotFound, message: "Group \(name) is not a \(kind.rawValue) group.")
        }
        switch store.groups[name] {
        case .modern(let group) where group.kind == kind: return (group, false)
        case nil where isJoining: return (request.newGroup, true)
        case nil where kind == .consumer:
            throw MemberRefusal(code: .groupIdNotFound, message: "Consumer group \(name) not found.")
        // Committed offsets mean the same to all kinds but share groups.
        case let group? where isJoining && group.isEmpty && kind != .share:
            return (request.newGroup, true)
        case .classic(let classic) where isJoining && kind == .consumer:
            return (try migration.upgraded(classic, groupID: name), true)
        default: throw store.absence(of: name, as: kind)
        }
    }

    private func find(
        memberID id: Name, request: some ModernHeartbeat, in group: ModernGroup, owned: PartitionSet?
    ) throws(MemberRefusal) -> MemberChange {
        let isJoining = request.isJoining
        guard let instance = request.instance else {
            guard let member = group.members[id] ?? (isJoining ? ModernMember(id: id) : nil) else {
                throw .unknownMember(id, of: request.group)
            }
            try member.checkEpoch(request.memberEpoch, owned: owned, kind: group.kind)
            return MemberChange(before: member, after: member)
        }
        guard isJoining else {
            let member = try group.member(id, as: instance)
            try member.checkEpoch(request.memberEpoch, owned: owned, kind: group.kind)
            return MemberChange(before: member, after: member)
        }
        return try group.claim(instance, for: id, classic: false)
    }
}
