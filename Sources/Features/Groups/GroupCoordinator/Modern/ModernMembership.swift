import MartletBytes
import MartletCollections
import MartletCoordination
import MartletKafkaMessages
import MartletKafkaProtocol

/// A member before and after a request, whose records are not written yet.
struct MemberChange {
    /// The member as the group has it, or a new one.
    var before: ModernMember
    var after: ModernMember
    /// The static member that this one replaces, if their member ids differ.
    var replaces: ModernMember?

    var topicsChanged: Bool { before.metadata.topics != after.metadata.topics }
    var patternChanged: Bool { before.metadata.pattern != after.metadata.pattern }
}

/// Adds and removes the members of modern groups, whichever protocol they use, and handles their deadlines.
struct ModernMembership {
    let store: GroupStore
    let history: GroupEventRecorder
    let patterns: PatternResolver
    let reconciler: ModernReconciler
    let migration: GroupMigration

    // MARK: Joining

    func checkCapacity(_ group: ModernGroup, for id: Name) throws(MemberRefusal) {
        let limit = store.rules.maximumSize(of: group.kind)
        guard group.members.count >= limit, group.members[id] == nil else { return }
        throw MemberRefusal(
            code: .groupMaxSizeReached,
            message: "The \(group.kind.rawValue) group has reached its maximum capacity of \(limit) members.")
    }

    /// Writes the changes of a member, and raises the group's epoch if they need a new target.
    ///
    /// - Returns: Whether the subscription of the member has changed.
    func admit(
        _ change: MemberChange, to name: Name, client: GroupClient, effects: inout Effects<GroupMachine>
    ) -> Bool {
        let id = change.after.id
        if let old = change.replaces { replace(old, by: change.before, in: name, effects: &effects) }
        let isNew = store.modernIfAny(name)?.members[id] == nil
        if isNew || change.before.metadata != change.after.metadata {
            store.write(.consumerMember(name, member: id, change.after.metadata.value), effects: &effects)
        }
        if isNew {
            let protocolName = change.after.isClassic ? "classic" : store.modern(name).kind.rawValue
            history.note(
                .joined, member: change.after.noted, reason: "by the \(protocolName) protocol", of: name, effects.now)
        }
        if change.patternChanged { patterns.patternChanged(change, groupID: name, client: client, effects: &effects) }
        patterns.refresh(groupID: name, client: client, effects: &effects)
        var reason: String?
        if change.topicsChanged || change.patternChanged || change.before.processID != change.after.processID {
            reason = isNew ? "member \(id) joined" : "member \(id) changed its subscription"
        }
        reconciler.refreshEpoch(groupID: name, because: reason, by: change.after.noted, effects: &effects)
        return change.topicsChanged || change.patternChanged
    }

    /// Gives a static member that has come back its new member id, with the target and the partitions of the old one.
    private func replace(
        _ old: ModernMember, by member: ModernMember, in name: Name, effects: inout Effects<GroupMachine>
    ) {
        let target = store.modern(name).assignment.targets[old.id]
        store.removeModernMember(groupID: name, memberID: old.id, effects: &effects)
        store.write(.consumerMember(name, member: member.id, member.metadata.value), effects: &effects)
        store.write(.consumerTargetMember(name, member: member.id, (target ?? [:]).targetValue), effects: &effects)
        store.write(.consumerCurrent(name, member: member.id, member.current.value), effects: &effects)
        history.note(
            .fenced, member: old.noted,
            reason: "static member \(member.metadata.instanceID ?? "") came back as \(member.id)", of: name, effects.now
        )
    }

    // MARK: Leaving

    /// Removes members. Their deadlines stay set, since the members return if the write fails.
    func removeMembers(
        _ ids: Set<Name>, of name: Name, kind: GroupEvent.Kind, because reason: String,
        effects: inout Effects<GroupMachine>
    ) {
        guard !ids.isEmpty else { return }
        let leaving = ids.sorted().compactMap { store.modern(name).members[$0]?.noted }
        for member in leaving { history.note(kind, member: member, reason: reason, of: name, effects.now) }
        let left = ids.count == 1 ? "member \(ids.first ?? "")" : "\(ids.count) members"
        let group = store.modern(name)
        if migration.downgradesWithout(ids, in: group) {
            return migration.downgrade(
                groupID: name, generation: group.epoch, without: ids, rebalances: true,
                because: "\(left) left: \(reason)",
                effects: &effects)
        }
        for id in ids.sorted() { store.removeModernMember(groupID: name, memberID: id, effects: &effects) }
        patterns.dropUnused(groupID: name, effects: &effects)
        reconciler.refreshEpoch(
            groupID: name, because: "\(left) left: \(reason)", by: leaving.count == 1 ? leaving[0] : nil,
            effects: &effects)
        reconciler.retargetIfDue(groupID: name, effects: &effects)
    }

    // MARK: Deadlines

    func loaded(groupID name: Name, group: ModernGroup, effects: inout Effects<GroupMachine>) {
        startDeadlines(of: name, group: group, effects: &effects)
        reconciler.retargetIfDue(groupID: name, effects: &effects)
    }

    /// Sets the deadlines that are missing.
    func startDeadlines(of name: Name, group: ModernGroup, effects: inout Effects<GroupMachine>) {
        for (id, member) in group.members {
            let session = GroupTimer.consumerSession(name, member: id)
            if effects.deadline(of: session) == nil {
                effects.schedule(session, after: store.sessionTimeout(of: member, in: name))
            }
            let rebalance = GroupTimer.consumerRebalance(name, member: id)
            if member.mustRevoke, effects.deadline(of: rebalance) == nil {
                let wait = max(Int64(member.metadata.rebalanceTimeout), GroupRules.minimumRetryDelay)
                effects.schedule(rebalance, after: wait)
            }
        }
    }

    func sessionEnded(groupID name: Name, memberID id: Name, effects: inout Effects<GroupMachine>) {
        guard let member = store.modernIfAny(name)?.members[id] else { return }
        let timeout = store.sessionTimeout(of: member, in: name)
        effects.schedule(.consumerSession(name, member: id), after: timeout)
        removeMembers([id], of: name, kind: .evicted, because: "no heartbeat for \(timeout) ms", effects: &effects)
    }

    func rebalanceTimedOut(groupID name: Name, memberID id: Name, effects: inout Effects<GroupMachine>) {
        let wasAwaited = store.awaited.remove(.consumerRebalance(name, member: id)) != nil
        guard let member = store.modernIfAny(name)?.members[id] else { return }
        let timeout = member.metadata.rebalanceTimeout
        switch (wasAwaited, member.isClassic) {
        case (true, true):
            removeMembers(
                [id], of: name, kind: .evicted, because: "did not join or sync within \(timeout) ms", effects: &effects)
        case (false, false) where member.mustRevoke:
            removeMembers(
                [id], of: name, kind: .evicted, because: "did not give up its partitions within \(timeout) ms",
                effects: &effects)
        // The member has done what it had to do, or has changed its protocol since.
        default: break
        }
    }
}

extension ModernGroup {
    /// Returns the static member with this instance id. Throws if there is none, or if it has another member id.
    func member(_ id: Name, as instance: Name) throws(MemberRefusal) -> ModernMember {
        guard let member = staticMember(instance) else {
            throw MemberRefusal(code: .unknownMemberId, message: "Instance id \(instance) is unknown.")
        }
        guard member.id == id else { throw .fencedInstance(instance, of: id, by: member.id) }
        return member
    }

    /// Lets a static member join. It replaces the member that has its instance id, if that member is away, or if either
    /// of the two uses the classic protocol.
    func claim(_ instance: Name, for id: Name, classic: Bool) throws(MemberRefusal) -> MemberChange {
        guard let holder = staticMember(instance) else {
            let member = members[id] ?? ModernMember(id: id)
            return MemberChange(before: member, after: member)
        }
        if !classic, !holder.isClassic, holder.current.epoch != MemberEpoch.away {
            throw MemberRefusal(
                code: .unreleasedInstanceId,
                message:
                    "Static member \(id) with instance id \(instance) cannot join the group because the instance id is "
                    + "owned by \(holder.id) member.")
        }
        var member = holder
        member.id = id
        member.current = holder.current.restarted(at: classic ? assignment.targetEpoch : 0)
        return MemberChange(before: member, after: member, replaces: holder)
    }
}
