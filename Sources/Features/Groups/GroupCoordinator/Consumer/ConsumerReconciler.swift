import Bytes
import Coordination
import KafkaMessages
import MartletCollections
import Metadata

/// Writes the records of a consumer group's epoch, of its target, and of its members' steps towards the target.
/// `GroupAssignment` makes the decisions.
struct ConsumerReconciler {
    let store: GroupStore
    let history: GroupEventRecorder

    // MARK: Epoch

    /// Raises the epoch of a group if there is a reason, or if its topics have changed. A change of its topics is
    /// noticed at the next heartbeat of a member.
    ///
    /// - Parameter member: the member that caused the change; nil if no single member did.
    func refreshEpoch(
        _ name: Name, because reason: String?, by member: NotedMember?, _ effects: inout Effects<GroupMachine>
    ) {
        let group = store.consumer(name)
        if reason == nil, store.topics.isCurrent(group.assignment.metadataHash, of: name, store.image) { return }
        let hash = store.topics.refresh(name, topics: group.subscribedTopics, store.image)
        guard reason != nil || hash != group.assignment.metadataHash else { return }
        raiseEpoch(
            name, hash, because: reason ?? "the topics that it reads have changed",
            by: reason == nil ? nil : member, &effects)
    }

    private func raiseEpoch(
        _ name: Name, _ hash: Int64, because reason: String, by member: NotedMember?,
        _ effects: inout Effects<GroupMachine>
    ) {
        var value = ConsumerGroupMetadataValue()
        value.epoch = store.consumer(name).assignment.nextEpoch
        value.metadataHash = hash
        store.write(.consumerGroup(name, value), &effects)
        history.note(.rebalanceStarted, member, reason, of: name, effects.now)
    }

    // MARK: Target

    /// Computes a target for the group's epoch. If the last target is more recent than the assignment interval, a
    /// deadline does it later.
    func retargetIfDue(_ name: Name, _ effects: inout Effects<GroupMachine>) {
        let group = store.consumer(name)
        guard group.state == .assigning else { return }
        let interval = store.rules.consumerTimes(of: name).assignmentInterval
        if let delay = group.assignment.targetDelay(interval: interval, now: effects.now.wall) {
            return effects.schedule(.consumerAssignment(name), after: delay)
        }
        retarget(name, group, &effects)
    }

    func assignmentDue(_ name: Name, _ effects: inout Effects<GroupMachine>) {
        guard case .consumer = store.groups[name] else { return }
        retargetIfDue(name, &effects)
    }

    private func retarget(
        _ name: Name, _ group: ConsumerGroup, _ effects: inout Effects<GroupMachine>
    ) {
        let assignor = group.preferredAssignor(of: store.rules.assignors)
        let targets = assign(assignor, AssignmentInput(group, store.image))
        let (changed, moved) = group.assignment.changes(to: targets, members: group.members.keys)
        for row in changed {
            store.write(.consumerTargetMember(name, member: row.id, row.target.targetValue), &effects)
        }
        var value = ConsumerGroupTargetAssignmentMetadataValue()
        value.assignmentEpoch = group.epoch
        value.assignmentTimestamp = effects.now.wall
        store.write(.consumerTarget(name, value), &effects)
        let partitions = targets.values.reduce(0) { $0 + $1.partitionCount }
        history.note(
            .assigned, nil,
            "\(assignor): \(counted(partitions, "partition")) for \(counted(group.members.count, "member")), \(moved) moved",
            of: name, effects.now)
    }

    private func assign(_ assignor: Name, _ input: AssignmentInput) -> [Name: PartitionSet] {
        assignor == RangeAssignor.name ? RangeAssignor.assign(input) : UniformAssignor.assign(input)
    }

    // MARK: Members

    /// Brings a member a step closer to its target.
    func reconcile(
        _ name: Name, _ id: Name, _ owned: PartitionSet?, _ subscriptionChanged: Bool,
        _ effects: inout Effects<GroupMachine>
    ) {
        let group = store.consumer(name)
        guard let member = group.members[id] else { return }
        let next = group.assignment.step(
            of: id, from: member.current, owned: owned, subscriptionChanged: subscriptionChanged,
            reads: { topic in store.image.topics[topic].map { group.reads(member, Name($0.name)) } ?? false })
        guard let next else { return }
        store.write(.consumerCurrent(name, member: id, next.value), &effects)
        if !member.isClassic {
            let timer = GroupTimer.consumerRebalance(name, member: id)
            store.awaited.remove(timer)
            if next.state == .unrevoked {
                effects.schedule(timer, after: Int64(member.metadata.rebalanceTimeout))
            } else {
                effects.cancel(timer)
            }
        }
        if next.state == .stable, store.consumer(name).state == .stable {
            history.note(.rebalanceEnded, nil, "every member has its partitions", of: name, effects.now)
        }
    }
}
