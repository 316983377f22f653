import Bytes
import Coordination
import KafkaMessages
import KafkaProtocol
import MartletCollections

/// Handles ConsumerGroupHeartbeat: joining, staying and leaving.
struct ConsumerHeartbeatHandler {
    let store: GroupStore
    let history: GroupEventRecorder
    let patterns: PatternResolver
    let reconciler: ConsumerReconciler
    let migration: GroupMigration
    let membership: ConsumerMembership

    func heartbeat(
        _ request: ConsumerGroupHeartbeatRequest, _ client: GroupClient, _ token: ReplyToken,
        _ effects: inout Effects<GroupMachine>
    ) {
        var response = ConsumerGroupHeartbeatResponse()
        do throws(ConsumerRefusal) {
            if request.memberEpoch < 0 {
                response = try leave(request, &effects)
            } else {
                response = try joinOrStay(request, client, &effects)
            }
        } catch {
            // The history explains why members cannot join. A refused request to leave does not belong there.
            if request.memberEpoch >= 0 {
                history.noteRefusal(
                    error.code, error.message, NotedMember(request, client), of: request.group, effects.now)
            }
            response = error.response
        }
        effects.reply(token, .consumerGroupHeartbeat(response))
    }

    private func joinOrStay(
        _ request: ConsumerGroupHeartbeatRequest, _ client: GroupClient, _ effects: inout Effects<GroupMachine>
    ) throws(ConsumerRefusal) -> ConsumerGroupHeartbeatResponse {
        let name = request.group
        let isJoining = request.memberEpoch == 0
        let owned = request.topicPartitions.map { PartitionSet($0) }
        let opened = try open(name, toJoin: isJoining)
        let id = request.member.isEmpty ? Name(effects.makeID().description) : request.member
        if isJoining { try membership.checkCapacity(opened.group, for: id) }
        var change = try find(id, request, in: opened.group, owned)
        try change.before.checkState(owned: owned)
        change.after.metadata.update(request, client)
        try patterns.check(of: change, in: opened.group)

        if let classic = opened.converts { migration.convert(name, classic, to: opened.group, &effects) }
        let subscriptionChanged = membership.admit(change, to: name, client, &effects)
        reconciler.retargetIfDue(name, &effects)
        reconciler.reconcile(name, id, owned, subscriptionChanged, &effects)
        effects.schedule(.consumerSession(name, member: id), after: store.rules.consumerTimes(of: name).sessionTimeout)

        let member = store.consumer(name).members[id] ?? change.after
        var response = ConsumerGroupHeartbeatResponse()
        response.memberId = id.text
        response.memberEpoch = member.current.epoch
        response.heartbeatIntervalMs = Int32(clamping: store.rules.consumerTimes(of: name).heartbeatInterval)
        if isJoining || request.isFull || member.current.assigned != change.before.current.assigned {
            response.assignment = member.current.assigned.withoutEpochs.heartbeatAssignment
        }
        return response
    }

    private func leave(
        _ request: ConsumerGroupHeartbeatRequest, _ effects: inout Effects<GroupMachine>
    ) throws(ConsumerRefusal) -> ConsumerGroupHeartbeatResponse {
        let name = request.group
        guard case .consumer(let group) = store.groups[name] else {
            let problem = store.groups[name] == nil ? "not found" : "is not a consumer group"
            throw ConsumerRefusal(.groupIdNotFound, "Group \(name) \(problem).")
        }
        let member: ConsumerMember
        if let instance = request.instance {
            member = try group.member(request.member, as: instance)
        } else {
            guard let found = group.members[request.member] else {
                throw .unknownMember(request.member, of: name)
            }
            member = found
        }
        if request.memberEpoch == CurrentAssignment.awayEpoch {
            store.write(.consumerCurrent(name, member: member.id, member.current.away.value), &effects)
            history.note(.left, member.noted, "for a while: it keeps its partitions", of: name, effects.now)
        } else {
            membership.removeMembers([member.id], of: name, .left, because: "asked to leave", &effects)
        }
        var response = ConsumerGroupHeartbeatResponse()
        response.memberId = request.memberId
        response.memberEpoch = request.memberEpoch
        return response
    }

    // MARK: Checks

    private func open(_ name: Name, toJoin isJoining: Bool) throws(ConsumerRefusal) -> OpenedGroup {
        switch store.groups[name] {
        case .consumer(let group): return OpenedGroup(group: group)
        case nil:
            guard isJoining else { throw ConsumerRefusal(.groupIdNotFound, "Consumer group \(name) not found.") }
            return OpenedGroup(group: ConsumerGroup())
        case .classic(let classic):
            guard isJoining else {
                throw ConsumerRefusal(.groupIdNotFound, "Group \(name) is not a consumer group.")
            }
            if classic.state == .empty { return OpenedGroup(group: ConsumerGroup(), converts: classic) }
            return OpenedGroup(group: try migration.upgraded(classic, name), converts: classic)
        }
    }

    private func find(
        _ id: Name, _ request: ConsumerGroupHeartbeatRequest, in group: ConsumerGroup, _ owned: PartitionSet?
    ) throws(ConsumerRefusal) -> MemberChange {
        let isJoining = request.memberEpoch == 0
        guard let instance = request.instance else {
            guard let member = group.members[id] ?? (isJoining ? ConsumerMember(id: id) : nil) else {
                throw .unknownMember(id, of: request.group)
            }
            try member.checkEpoch(request.memberEpoch, owned: owned)
            return MemberChange(before: member, after: member)
        }
        guard isJoining else {
            let member = try group.member(id, as: instance)
            try member.checkEpoch(request.memberEpoch, owned: owned)
            return MemberChange(before: member, after: member)
        }
        return try group.claim(instance, for: id, classic: false)
    }
}

/// The group that a heartbeat is for: the present one, or the one that the request creates.
private struct OpenedGroup {
    var group: ConsumerGroup
    /// The classic group that becomes this group, if there is one.
    var converts: ClassicGroup?
}

extension PartitionSet {
    fileprivate var heartbeatAssignment: ConsumerGroupHeartbeatResponse.Assignment {
        var assignment = ConsumerGroupHeartbeatResponse.Assignment()
        assignment.topicPartitions = ordered.map { topic, partitions in
            var row = ConsumerGroupHeartbeatResponse.TopicPartitions()
            (row.topicId, row.partitions) = (topic, partitions)
            return row
        }
        return assignment
    }
}
