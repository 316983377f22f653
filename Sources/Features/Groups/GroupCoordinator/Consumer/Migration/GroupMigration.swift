import MartletBytes
import MartletCollections
import MartletCoordination
import MartletKafkaMessages
import MartletKafkaProtocol
import MartletMetadata

/// Changes the kind of a group. A classic group becomes a consumer group when a member of the consumer protocol joins;
/// the other members go on with the classic protocol. It becomes a classic group again when the last such member leaves.
struct GroupMigration {
    let store: GroupStore
    let history: GroupEventRecorder
    let rebalancer: ClassicRebalancer

    // MARK: Upgrade

    /// Returns the consumer group that a classic group would become. Throws if the group cannot change its protocol.
    func upgraded(_ classic: ClassicGroup, groupID name: Name) throws(MemberRefusal) -> ModernGroup {
        func refusal(_ reason: String) -> MemberRefusal {
            MemberRefusal(
                code: .groupIdNotFound,
                message: "Cannot upgrade classic group \(name) to consumer group because \(reason).")
        }
        guard store.rules.migration.upgrades else { throw refusal("online upgrade is disabled") }
        guard classic.protocolType == "consumer" else {
            throw refusal("the group does not use the consumer embedded protocol")
        }
        guard classic.members.count <= store.rules.maximumSize(of: .consumer) else {
            throw refusal("the group size exceeds the consumer group maximum size")
        }
        var members: [ModernMember] = []
        for member in classic.orderedMembers {
            do throws(ClassicAssignment.Problem) {
                members.append(try upgraded(member, of: classic))
            } catch {
                switch error {
                case .malformed: throw refusal("the embedded consumer protocol is malformed")
                case .hasUserData:
                    throw refusal(
                        "an unsupported custom assignor is in use. Please refer to the documentation or switch to a "
                            + "default assignor before re-attempting the upgrade")
                }
            }
        }
        return ModernGroup(epoch: classic.generation, metadataHash: 0, members: members)
    }

    private func upgraded(_ member: ClassicMember, of classic: ClassicGroup) throws(ClassicAssignment.Problem)
        -> ModernMember
    {
        let metadata = classic.protocolName.flatMap(member.metadata(for:)) ?? member.protocols.first?.metadata ?? []
        guard let subscription = ClassicSubscription(metadata) else { throw .malformed }
        let assigned = try ClassicAssignment.read(member.assignment, topics: store.image.topics)
        var upgraded = ModernMember(id: member.id)
        upgraded.metadata.instanceID = member.instanceID
        upgraded.metadata.rackID = subscription.rackID.map { Name($0) }
        upgraded.metadata.clientID = Name(member.clientID)
        upgraded.metadata.host = member.host
        upgraded.metadata.topics = Set(subscription.topics)
        upgraded.metadata.rebalanceTimeout = Int32(clamping: member.rebalanceTimeout)
        upgraded.metadata.classic = .init(
            sessionTimeout: Int32(clamping: member.sessionTimeout), protocols: member.protocols)
        upgraded.current = CurrentAssignment(
            state: .stable, epoch: classic.generation, previousEpoch: classic.generation,
            assigned: assigned.mapValues { partitions in
                Dictionary(uniqueKeysWithValues: partitions.map { ($0, classic.generation) })
            })
        return upgraded
    }

    /// Replaces a classic group by a consumer group. The deadlines of the classic group stay set: they have no effect,
    /// unless the write fails and the classic group returns.
    func convert(
        groupID name: Name, classic: ClassicGroup, to group: ModernGroup, effects: inout Effects<GroupMachine>
    ) {
        classic.release(.rebalanceInProgress, effects: &effects)
        store.write(.classicGroup(name, nil), effects: &effects)
        guard !group.members.isEmpty else { return }
        let members = group.orderedMembers
        for member in members {
            store.write(.consumerMember(name, member: member.id, member.metadata.value), effects: &effects)
        }
        var value = ConsumerGroupMetadataValue()
        value.epoch = group.epoch
        value.metadataHash = group.assignment.metadataHash
        store.write(.consumerGroup(name, value), effects: &effects)
        for member in members {
            let target = group.assignment.targets[member.id] ?? [:]
            store.write(.consumerTargetMember(name, member: member.id, target.targetValue), effects: &effects)
        }
        var target = ConsumerGroupTargetAssignmentMetadataValue()
        target.assignmentEpoch = group.assignment.targetEpoch
        target.assignmentTimestamp = group.assignment.targetTime
        store.write(.consumerTarget(name, target), effects: &effects)
        for member in members {
            store.write(.consumerCurrent(name, member: member.id, member.current.value), effects: &effects)
            effects.schedule(
                .consumerSession(name, member: member.id), after: store.sessionTimeout(of: member, in: name))
        }
        history.note(
            .converted, member: nil, reason: "from classic: a member of the consumer protocol joins", of: name,
            effects.now)
    }

    // MARK: Downgrade

    /// Whether the group becomes a classic one when these members leave: all others use the classic protocol, and the
    /// rules allow it.
    func downgradesWithout(_ ids: Set<Name>, in group: ModernGroup) -> Bool {
        let count = group.members.count - ids.count
        return count > 0 && count <= store.rules.maximumSize && store.rules.migration.downgrades
            && group.members.allSatisfy { id, member in member.isClassic || ids.contains(id) }
    }

    /// Whether the group becomes a classic one when a member of the classic protocol takes over this instance id.
    func downgrades(byTakingOver instance: Name, in group: ModernGroup) -> Bool {
        guard let holder = group.staticMember(instance), !holder.isClassic else { return false }
        return group.members.values.allSatisfy { $0.isClassic || $0.id == holder.id }
            && group.members.count <= store.rules.maximumSize && store.rules.migration.downgrades
    }

    /// Turns a consumer group into a classic one. The members keep their partitions.
    ///
    /// - Parameter rebalances: whether the classic group begins with a rebalance.
    func downgrade(
        groupID name: Name, generation: Int32, without ids: Set<Name>, rebalances: Bool, because reason: String,
        effects: inout Effects<GroupMachine>
    ) {
        let group = store.modern(name)
        let members = group.orderedMembers.filter { !ids.contains($0.id) }.compactMap { member in
            member.metadata.classic.map { classic in
                var assignment = group.assignment.targets[member.id] ?? [:]
                if assignment.isEmpty { assignment = member.current.assigned.withoutEpochs }
                return ClassicMember(
                    member: member, classic: classic,
                    assignment: ClassicAssignment.write(
                        assignment, for: classic.protocols.first?.metadata ?? [], topics: store.image.topics))
            }
        }
        store.removeModern(groupID: name, group: group, effects: &effects)
        let classic = ClassicGroup(generation: generation, members: members, at: effects.now.wall)
        store.groups.set(name, to: .classic(classic), in: effects.version)
        effects.write(.classicGroup(name, classic.record(at: effects.now.wall)))
        for member in members { classic.renewSession(of: member.id, in: name, effects: &effects) }
        history.note(.converted, member: nil, reason: "to classic: \(reason)", of: name, effects.now)
        if rebalances {
            rebalancer.rebalance(groupID: name, group: classic, because: reason, by: nil, effects: &effects)
        }
    }

    /// Turns a consumer group without members into a classic one. The group's history does not mention it.
    func convertEmptyToClassic(
        groupID name: Name, group: ModernGroup, effects: inout Effects<GroupMachine>
    ) -> ClassicGroup {
        store.removeModern(groupID: name, group: group, effects: &effects)
        let classic = ClassicGroup()
        store.groups.set(name, to: .classic(classic), in: effects.version)
        return classic
    }
}

extension ClassicMember {
    init(member: ModernMember, classic: ModernMember.ClassicSide, assignment: [UInt8]) {
        id = member.id
        instanceID = member.metadata.instanceID
        clientID = member.metadata.clientID.text
        host = member.metadata.host
        rebalanceTimeout = Int64(member.metadata.rebalanceTimeout)
        sessionTimeout = Int64(classic.sessionTimeout)
        protocolType = "consumer"
        protocols = classic.protocols
        self.assignment = assignment
        isNew = false
    }
}
