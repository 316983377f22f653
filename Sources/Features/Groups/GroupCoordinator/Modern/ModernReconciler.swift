import MartletBytes
import MartletClocks
import MartletCollections
import MartletCoordination
import MartletKafkaMessages
import MartletMetadata

/// Writes the records of a modern group's epoch, of its target, and of its members' steps towards the target.
/// `GroupAssignment` makes the decisions.
struct ModernReconciler {
    let store: GroupStore
    let history: GroupEventRecorder
    let offload: ((AssignmentJob) -> Void)?

    // MARK: Epoch

    /// Raises the epoch of a group if there is a reason, or if its topics have changed. A change of its topics is
    /// noticed at the next heartbeat of a member.
    ///
    /// - Parameter member: the member that caused the change; nil if no single member did.
    func refreshEpoch(
        groupID name: Name, because reason: String?, by member: NotedMember?, effects: inout Effects<GroupMachine>
    ) {
        let group = store.modern(name)
        // Another number of standby tasks needs a new target too.
        let salt = group.kind == .streams ? store.settings(of: name).standbyCount : 0
        if reason == nil, store.topics.isCurrent(group.assignment.metadataHash ^ salt, of: name, image: store.image) {
            return
        }
        let hash = store.topics.refresh(groupID: name, topics: group.subscribedTopics, image: store.image) ^ salt
        guard reason != nil || hash != group.assignment.metadataHash else { return }
        raiseEpoch(
            groupID: name, hash: hash, because: reason ?? "the topics that it reads have changed",
            by: reason == nil ? nil : member, effects: &effects)
    }

    private func raiseEpoch(
        groupID name: Name, hash: Int64, because reason: String, by member: NotedMember?,
        effects: inout Effects<GroupMachine>
    ) {
        var value = ConsumerGroupMetadataValue()
        value.epoch = store.modern(name).assignment.nextEpoch
        value.metadataHash = hash
        value.isNotReady =
            store.modern(name).topology.map {
                ConfiguredTopology(topology: $0, topics: store.image.topics).status != nil
            } ?? false
        store.write(.consumerGroup(name, value), effects: &effects)
        history.note(.rebalanceStarted, member: member, reason: reason, of: name, effects.now)
    }

    // MARK: Target

    /// Computes a target for the group's epoch. If the last target is more recent than the assignment interval, a
    /// deadline does it later. The members of a large group keep their targets until its job has ended.
    func retargetIfDue(groupID name: Name, effects: inout Effects<GroupMachine>) {
        let group = store.modern(name)
        guard group.state == .assigning, store.assignments[name] == nil else { return }
        if let end = store.initialDelays[name], end > effects.now.clock {
            return effects.schedule(.consumerAssignment(name), after: (end - effects.now.clock).millisecondsRoundedUp)
        }
        let settings = store.settings(of: name)
        if let delay = group.assignment.targetDelay(interval: settings.assignmentInterval, now: effects.now.wall) {
            return effects.schedule(.consumerAssignment(name), after: delay)
        }
        let job = AssignmentJob(
            groupID: name, group: group, image: store.image, assignors: store.rules.assignors,
            standbyCount: Int(settings.standbyCount))
        guard let offload, !job.isSmall else { return write(job.run().targets, of: job, effects: &effects) }
        store.assignments[name] = RunningAssignment(job: job)
        offload(job)
    }

    func assignmentDue(groupID name: Name, effects: inout Effects<GroupMachine>) {
        guard case .modern = store.groups[name] else { return }
        retargetIfDue(groupID: name, effects: &effects)
    }

    /// Stores the result of a job for the job's epoch, even if the group has a later one by now. Otherwise a group
    /// whose members change faster than a job runs would never get a target.
    func assigned(_ result: AssignmentResult, effects: inout Effects<GroupMachine>) {
        let name = result.job.name
        guard let running = store.assignments[name], running.job === result.job else { return }
        store.assignments[name] = nil
        guard let group = store.modernIfAny(name) else { return }
        if !running.isObsolete {
            write(result.targets(for: group, image: store.image), of: result.job, effects: &effects)
        }
        retargetIfDue(groupID: name, effects: &effects)
    }

    private func write(_ targets: [Name: PartitionSet], of job: AssignmentJob, effects: inout Effects<GroupMachine>) {
        let name = job.name
        let group = store.modern(job.name)
        let (changed, moved) = group.assignment.changes(to: targets, members: group.members.keys)
        for row in changed {
            store.write(.consumerTargetMember(name, member: row.id, row.target.targetValue), effects: &effects)
        }
        var value = ConsumerGroupTargetAssignmentMetadataValue()
        value.assignmentEpoch = job.group.epoch
        value.assignmentTimestamp = effects.now.wall.timestamp
        store.write(.consumerTarget(name, value), effects: &effects)
        let partitions = targets.values.reduce(0) { $0 + $1.partitionCount }
        history.note(
            .assigned, member: nil,
            reason:
                "\(job.assignor): \(counted(partitions, "partition")) for \(counted(group.members.count, "member")), \(moved) moved",
            of: name, effects.now)
    }

    // MARK: Members

    /// Brings a member a step closer to its target.
    func reconcile(
        groupID name: Name, memberID id: Name, owned: PartitionSet?, subscriptionChanged: Bool,
        effects: inout Effects<GroupMachine>
    ) {
        let group = store.modern(name)
        guard let member = group.members[id] else { return }
        let next = group.assignment.step(
            of: id, from: member.current, owned: owned, subscriptionChanged: subscriptionChanged,
            reads: { topic in
                group.kind == .streams
                    || store.image.topics[topic].map { group.reads(member: member, topic: Name($0.name)) } ?? false
            },
            isFree: group.availability(for: member))
        guard let next else { return }
        store.write(.consumerCurrent(name, member: id, next.value), effects: &effects)
        if !member.isClassic {
            let timer = GroupTimer.consumerRebalance(name, member: id)
            store.awaited.remove(timer)
            if next.state == .unrevoked {
                effects.schedule(timer, after: Int64(member.metadata.rebalanceTimeout))
            } else {
                effects.cancel(timer)
            }
        }
        if next.state == .stable, store.modern(name).state == .stable {
            history.note(.rebalanceEnded, member: nil, reason: "every member has its partitions", of: name, effects.now)
        }
    }
}
