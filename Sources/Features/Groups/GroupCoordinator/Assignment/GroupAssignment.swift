import MartletBytes
import MartletClocks
import MartletCollections

/// The epochs and assignments of a group whose partitions the broker assigns (KIP-848). It knows members only by their
/// ids and current assignments, and nothing of requests, records or the kind of group.
///
/// The group's *epoch* rises when its members, subscriptions or topics change. A *target* assignment is computed for an
/// epoch. Each member then moves to its target at its own pace.
struct GroupAssignment: Sendable, Equatable {
    /// *assigning*: the group's epoch has no target yet; *reconciling*: at least one member does not have its target
    /// yet.
    enum State {
        case empty
        case assigning
        case reconciling
        case stable

        var name: String {
            switch self {
            case .empty: "Empty"
            case .assigning: "Assigning"
            case .reconciling: "Reconciling"
            case .stable: "Stable"
            }
        }
    }

    private(set) var epoch: Int32 = 1
    /// The hash of the subscribed topics, with their partitions and racks.
    private(set) var metadataHash: Int64 = 0
    private(set) var targetEpoch: Int32 = 1
    /// When the target was computed, in milliseconds since 1970; 0 before the first.
    private(set) var targetTime: Int64 = 0
    /// By member id.
    var targets: PersistentMap<Name, PartitionSet> = [:]
    /// The member that holds each partition, also if the member has to give it up. Without meaning for what several may hold.
    private(set) var holders: PersistentMap<TopicIDPartition, Name> = [:]
    private var memberCount = 0
    /// How many members have their target.
    private var reconciledCount = 0

    var state: State {
        if memberCount == 0 { return .empty }
        if isTargetStale { return .assigning }
        return reconciledCount == memberCount ? .stable : .reconciling
    }

    /// Whether the group's epoch has no target yet.
    var isTargetStale: Bool { epoch > targetEpoch }

    var nextEpoch: Int32 { epoch == .max ? 1 : epoch + 1 }

    // MARK: Deciding

    /// The milliseconds until the next target may be computed; nil if it may be computed now.
    func targetDelay(interval: Int64, now: WallTime) -> Int64? {
        let (age, overflow) = now.timestamp.subtractingReportingOverflow(targetTime)
        // If the clock went back, the age is unknown, and the target is computed now.
        let isDue = targetTime == 0 || overflow || age < 0 || age >= interval
        return isDue ? nil : interval - age
    }

    /// Compares an assignor's result with the present targets.
    ///
    /// - Returns: the targets to store, ordered by member id, and how many partitions are new to their members.
    func changes(
        to proposed: [Name: PartitionSet], members: some Sequence<Name>
    ) -> (targets: [(id: Name, target: PartitionSet)], moved: Int) {
        var moved = 0
        var rows: [(id: Name, target: PartitionSet)] = []
        for id in members {
            let target = proposed[id] ?? [:]
            let old = targets[id] ?? [:]
            // An empty target is stored too: it shows that the member was considered.
            guard target != old || targets[id] == nil else { continue }
            moved += target.subtracting(old).partitionCount
            rows.append((id, target))
        }
        return (rows.sorted { $0.id < $1.id }, moved)
    }

    /// The assignment of a member after its next step towards its target; nil if it makes no step now.
    /// `ReconciliationGoal` explains the parameters.
    func step(
        of id: Name, from current: CurrentAssignment, owned: PartitionSet?, subscriptionChanged: Bool,
        reads: @escaping (UUID) -> Bool, isFree: @autoclosure () -> (TopicIDPartition) -> Bool
    ) -> CurrentAssignment? {
        guard subscriptionChanged || !current.isReconciled(to: targetEpoch) else { return nil }
        let goal = ReconciliationGoal(
            epoch: targetEpoch, target: targets[id] ?? [:], reads: reads, subscriptionChanged: subscriptionChanged,
            owned: owned, isFree: isFree())
        let next = current.next(toward: goal)
        return next == current ? nil : next
    }

    func isFree(_ partition: TopicIDPartition, for member: Name) -> Bool {
        guard let holder = holders[partition] else { return true }
        return holder == member
    }

    /// Whether the member waits for a partition that another member still holds.
    func isWaiting(memberID id: Name, current: CurrentAssignment) -> Bool {
        guard current.state == .unreleased else { return false }
        return (targets[id] ?? [:]).contains { topic, partitions in
            partitions.contains { partition in
                !current.assigned.contains(topic: topic, partition: partition)
                    && holders[TopicIDPartition(topicID: topic, partition: partition)] != nil
            }
        }
    }

    // MARK: Changing

    mutating func setEpoch(_ epoch: Int32, metadataHash: Int64) {
        self.epoch = epoch
        self.metadataHash = metadataHash
    }

    /// - Parameter members: the current assignments of all members.
    mutating func setTargetEpoch(_ epoch: Int32, at time: Int64, members: [CurrentAssignment]) {
        targetEpoch = epoch
        targetTime = time
        reconciledCount = members.count { $0.isReconciled(to: epoch) }
    }

    /// `old` is nil for a member that joins, `new` for one that leaves.
    mutating func memberChanged(_ id: Name, from old: CurrentAssignment?, to new: CurrentAssignment?) {
        if let old {
            for partition in old.held where holders[partition] == id { holders[partition] = nil }
            memberCount -= 1
            if old.isReconciled(to: targetEpoch) { reconciledCount -= 1 }
        }
        if let new {
            for partition in new.held { holders[partition] = id }
            memberCount += 1
            if new.isReconciled(to: targetEpoch) { reconciledCount += 1 }
        }
    }
}
