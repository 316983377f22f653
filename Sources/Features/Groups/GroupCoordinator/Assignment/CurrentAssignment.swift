import MartletBytes

/// The partitions that a member has on the way to its target, and those that it has to give up first.
///
/// *stable*: the member has all of a target → *unrevoked*: it has to give up partitions, and keeps its epoch until it
/// has done so → *unreleased*: it has the target's epoch, and waits for partitions that other members still hold.
struct CurrentAssignment: Sendable, Equatable {
    /// The raw values are Kafka's.
    enum State: Int8, Sendable {
        case stable = 0
        case unrevoked = 1
        case unreleased = 2
        /// A state that is not known here, stored by a newer version.
        case unknown = 127
    }

    var state = State.stable
    /// 0 until the member got its first assignment.
    private(set) var epoch: Int32 = 0
    private(set) var previousEpoch: Int32 = -1
    var assigned: DatedPartitions = [:]
    /// The partitions that the member has to give up. Until then no other member gets them.
    var revoking: DatedPartitions = [:]

    init() {}

    init(state: State, epoch: Int32, previousEpoch: Int32, assigned: DatedPartitions, revoking: DatedPartitions = [:]) {
        self.state = state
        self.epoch = epoch
        self.previousEpoch = previousEpoch
        self.assigned = assigned
        self.revoking = revoking
    }

    /// The state of a static member that has left and is expected back. The member keeps its partitions.
    var away: CurrentAssignment {
        CurrentAssignment(
            state: state, epoch: MemberEpoch.away, previousEpoch: previousEpoch, assigned: assigned)
    }

    /// The first state of a new member that replaces this one.
    func restarted(at epoch: Int32) -> CurrentAssignment {
        CurrentAssignment(
            state: state, epoch: epoch, previousEpoch: epoch, assigned: assigned, revoking: revoking)
    }

    /// The partitions that no other member may get: the assigned ones, and those that the member has to give up.
    var held: [TopicIDPartition] { assigned.each + revoking.each }

    /// Whether a request may have this member epoch. The member may have missed the response with the newest epoch. So
    /// the previous one is accepted too, if the member owns nothing but partitions that are still assigned to it.
    func accepts(epoch received: Int32, owned: PartitionSet?) -> Bool {
        if received == 0 || received == epoch { return true }
        guard received < epoch, received == previousEpoch, let owned else { return false }
        return owned.allSatisfy { topic, partitions in
            partitions.allSatisfy { assigned.contains(topic: topic, partition: $0) }
        }
    }

    func isReconciled(to targetEpoch: Int32) -> Bool { state == .stable && epoch == targetEpoch }
}

/// The target of a member, and what decides on the next step towards it.
struct ReconciliationGoal {
    var epoch: Int32
    var target: PartitionSet
    /// Whether the member subscribes to a topic now. Partitions of other topics are taken away, even if they are in the
    /// target.
    var reads: (UUID) -> Bool
    var subscriptionChanged: Bool
    /// The partitions that the member says it owns; nil if the request does not say.
    var owned: PartitionSet?
    /// Whether no other member holds a partition.
    var isFree: (TopicIDPartition) -> Bool

    fileprivate func isOwned(anyOf partitions: DatedPartitions) -> Bool {
        guard let owned else { return true }
        return owned.contains { topic, indexes in
            indexes.contains { partitions.contains(topic: topic, partition: $0) }
        }
    }
}

extension CurrentAssignment {
    /// The state after the next step towards the goal; unchanged if no step is possible now.
    func next(toward goal: ReconciliationGoal) -> CurrentAssignment {
        switch state {
        case .stable:
            if epoch != goal.epoch { return advanced(toward: goal, from: epoch) }
            return goal.subscriptionChanged ? unsubscribed(goal) : self
        case .unrevoked:
            guard goal.isOwned(anyOf: revoking) else { return advanced(toward: goal, from: epoch) }
            return goal.subscriptionChanged ? unsubscribed(goal) : self
        case .unreleased: return advanced(toward: goal, from: epoch)
        // `checkState` has made sure that the member has no partitions, so it can begin anew.
        case .unknown: return advanced(toward: goal, from: goal.epoch)
        }
    }

    private func advanced(toward goal: ReconciliationGoal, from epoch: Int32) -> CurrentAssignment {
        let target = goal.target.filter { goal.reads($0.key) }
        let (kept, given) = assigned.split(by: target)
        if !given.isEmpty, goal.isOwned(anyOf: given) {
            return CurrentAssignment(
                state: .unrevoked, epoch: epoch, previousEpoch: self.epoch, assigned: kept, revoking: given)
        }
        var result = kept
        var waits = false
        for (topic, partitions) in target {
            for partition in partitions where !kept.contains(topic: topic, partition: partition) {
                if goal.isFree(TopicIDPartition(topicID: topic, partition: partition)) {
                    result[topic, default: [:]][partition] = goal.epoch
                } else {
                    waits = true
                }
            }
        }
        return CurrentAssignment(
            state: waits ? .unreleased : .stable, epoch: goal.epoch, previousEpoch: self.epoch, assigned: result)
    }

    /// Revokes the partitions of topics that the member has unsubscribed from, without waiting for a new target.
    private func unsubscribed(_ goal: ReconciliationGoal) -> CurrentAssignment {
        let given = assigned.filter { !goal.reads($0.key) }
        guard !given.isEmpty else { return self }
        let kept = assigned.filter { goal.reads($0.key) }
        let revoking = revoking.merging(given) { $0.merging($1) { _, newer in newer } }
        guard goal.isOwned(anyOf: revoking) else {
            return CurrentAssignment(
                state: state, epoch: epoch, previousEpoch: epoch, assigned: kept, revoking: self.revoking)
        }
        return CurrentAssignment(
            state: .unrevoked, epoch: epoch, previousEpoch: epoch, assigned: kept, revoking: revoking)
    }
}
