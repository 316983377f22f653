import MartletBytes
import MartletClocks
import MartletCollections
import MartletCoordination
import MartletKafkaMessages
import MartletKafkaProtocol

/// Explains what happened to a group, and which members it waits for.
struct GroupExplainer {
    let store: GroupStore
    let history: GroupEventRecorder

    func explain(groupID name: Name, effects: Effects<GroupMachine>) -> GroupExplanation? {
        let events = history.histories.events(of: name)
        guard let group = store.groups[name] else {
            guard !events.isEmpty else { return nil }
            return GroupExplanation(
                group: name.text, since: history.histories.since, type: "", state: "Dead", generation: -1,
                events: events)
        }
        var explanation = GroupExplanation(
            group: name.text, since: history.histories.since, type: group.typeName, state: group.stateName,
            generation: group.generation, events: events)
        switch group {
        case .classic(let group): addAwaited(of: group, groupID: name, effects: effects, to: &explanation)
        case .modern(let group): addAwaited(of: group, groupID: name, effects: effects, to: &explanation)
        }
        return explanation
    }

    // MARK: Classic groups

    private func addAwaited(
        of group: ClassicGroup, groupID name: Name, effects: Effects<GroupMachine>,
        to explanation: inout GroupExplanation
    ) {
        switch group.state {
        case .empty: break
        case .preparing:
            let end = effects.moment(of: .classicJoin(name))
            explanation.awaitedUntil = end
            for member in group.orderedMembers where !member.isJoining {
                // A static member may be away until its session ends.
                let deadline = member.instanceID == nil ? end : nil
                explanation.awaited.append(
                    awaited(member, of: group, groupID: name, task: "to join again", until: deadline, effects: effects))
            }
            for id in group.pendingMembers.sorted() {
                explanation.awaited.append(
                    AwaitedMember(
                        member: NotedMember(id: id), task: "to join with the id that it was given",
                        deadline: effects.moment(of: .classicMember(name, member: id))))
            }
        case .completing, .stable:
            guard !group.pendingSync.isEmpty else { return }
            let end = effects.moment(of: .classicSync(name))
            explanation.awaitedUntil = end
            for member in group.orderedMembers where group.pendingSync.contains(member.id) {
                let assigns = group.state == .completing && group.leader == member.id
                let task = assigns ? "to assign the partitions" : "to ask for its assignment"
                explanation.awaited.append(
                    awaited(member, of: group, groupID: name, task: task, until: end, effects: effects))
            }
        }
    }

    private func awaited(
        _ member: ClassicMember, of group: ClassicGroup, groupID name: Name, task: String, until deadline: Int64?,
        effects: Effects<GroupMachine>
    ) -> AwaitedMember {
        let sessionEnd = effects.moment(of: .classicMember(name, member: member.id))
        return AwaitedMember(
            member: member.noted, task: task, since: group.stateTimestamp, deadline: deadline,
            lastHeard: sessionEnd.map { $0 - member.sessionTimeout }, sessionEnd: sessionEnd)
    }

    // MARK: Consumer groups

    private func addAwaited(
        of group: ModernGroup, groupID name: Name, effects: Effects<GroupMachine>,
        to explanation: inout GroupExplanation
    ) {
        if group.assignment.isTargetStale {
            explanation.awaitedUntil = effects.moment(of: .consumerAssignment(name))
        }
        for member in group.orderedMembers {
            if let awaited = awaited(member, of: group, groupID: name, effects: effects) {
                explanation.awaited.append(awaited)
            }
        }
    }

    /// Returns nil if the member has nothing to do but to wait for others.
    private func awaited(
        _ member: ModernMember, of group: ModernGroup, groupID name: Name, effects: Effects<GroupMachine>
    ) -> AwaitedMember? {
        let timer = GroupTimer.consumerRebalance(name, member: member.id)
        let timeout = store.sessionTimeout(of: member, in: name)
        let sessionEnd = effects.moment(of: .consumerSession(name, member: member.id))
        var awaited = AwaitedMember(
            member: member.noted, task: "", lastHeard: sessionEnd.map { $0 - timeout }, sessionEnd: sessionEnd)
        /// The member has to do its task within its rebalance timeout.
        func isTimed() {
            awaited.deadline = effects.moment(of: timer)
            awaited.since = awaited.deadline.map { $0 - Int64(member.metadata.rebalanceTimeout) }
        }
        if store.awaited.contains(timer) {
            awaited.task = "to join or to ask for its assignment"
            isTimed()
            return awaited
        }
        switch member.current.state {
        case _ where member.current.epoch == MemberEpoch.away:
            awaited.task = "to come back"
            awaited.since = awaited.lastHeard
        case .unrevoked:
            let count = member.current.revoking.partitionCount
            awaited.task = count == 1 ? "to give up a partition" : "to give up \(count) partitions"
            isTimed()
        case .unreleased:
            guard !group.assignment.isWaiting(memberID: member.id, current: member.current) else { return nil }
            awaited.task = "to take partitions that others gave up"
        case .stable:
            guard member.current.epoch != group.assignment.targetEpoch else { return nil }
            awaited.task = "to hear of its new assignment"
            awaited.since = group.assignment.targetTime > 0 ? group.assignment.targetTime : nil
        case .unknown:
            awaited.task = "to begin anew"
        }
        return awaited
    }
}

extension Effects<GroupMachine> {
    /// When a deadline passes, in milliseconds since 1970; nil if the deadline is not set.
    fileprivate func moment(of timer: GroupTimer) -> Int64? {
        guard let deadline = deadline(of: timer) else { return nil }
        guard deadline < .distantFuture else { return nil }
        return (now.wall + (deadline - now.clock)).timestamp
    }
}
