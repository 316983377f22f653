import MartletBytes
import MartletClocks
import MartletCoordination
import MartletKafkaMessages
import MartletMetadata
import MartletQuotas

/// The delivery states of partitions in one share group.
public typealias ShareStates = [TopicIDPartition: SharePartitionValue]

/// The stored states of all share groups. Changes can be reverted until they are committed.
struct ShareTable {
    /// A group remembers the names of so many deleted topics: those that were deleted last.
    static let maximumDeletedTopics = 100

    private struct Change {
        let group: Name
        let partition: TopicIDPartition
        let previous: SharePartitionValue?
    }

    private(set) var groups: [Name: ShareStates] = [:]
    private var journal = UndoJournal<Change>()
    private let ledger: GroupLedger

    init(ledger: GroupLedger) { self.ledger = ledger }

    /// Replaces a state; nil deletes it.
    mutating func set(
        _ value: SharePartitionValue?, group: Name, partition: TopicIDPartition, in version: StateVersion
    ) {
        journal.append(Change(group: group, partition: partition, previous: groups[group]?[partition]), in: version)
        replace(by: value, group: group, partition: partition)
    }

    mutating func commit(upTo version: StateVersion) { journal.commit(upTo: version) }

    mutating func revert(to version: StateVersion) {
        var undone: [Change] = []
        journal.revert(to: version) { undone.append($0) }
        for change in undone { replace(by: change.previous, group: change.group, partition: change.partition) }
    }

    private mutating func replace(by value: SharePartitionValue?, group: Name, partition: TopicIDPartition) {
        let countBefore = groups[group]?.count ?? 0
        groups[group, default: [:]][partition] = value
        let count = groups[group]?.count ?? 0
        if count == 0 { groups[group] = nil }
        ledger.add((count - countBefore) * GroupSizes.deliveryState, to: group)
    }
}

extension GroupStore {
    func deleteShares(
        of group: Name, effects: inout Effects<GroupMachine>, where isDeleted: (_ topic: UUID) -> Bool = { _ in true }
    ) {
        for partition in (shares.groups[group] ?? [:]).keys where isDeleted(partition.topicID) {
            write(.sharePartition(group, partition, nil), effects: &effects)
        }
    }

    /// Deletes the states of deleted topics, and keeps only each topic's name, for `offsets.retention.minutes`. Without
    /// the name the group would start at the end of a topic that is made anew, and skip its first jobs.
    func deleteOrphanedShares(_ effects: inout Effects<GroupMachine>) {
        let now = effects.now.wall.timestamp
        for (group, states) in shares.groups {
            effects.separate()
            let orphans = states.filter { image.topics[$0.key.topicID] == nil }
            let newestFirst = orphans.sorted {
                ($0.value.topicDeletionTime ?? now) > ($1.value.topicDeletionTime ?? now)
            }
            var keptNames: Set<String> = []
            for (partition, state) in newestFirst {
                let isNewName = !state.topicName.isEmpty && !keptNames.contains(state.topicName)
                let hasSuccessor = image.topics[state.topicName] != nil
                let ageMs = effects.now.expiry.ageMs(of: state.topicDeletionTime ?? now)
                let isExpired = !hasSuccessor && ageMs >= rules.offsetRetention
                guard isNewName, !isExpired, keptNames.count < ShareTable.maximumDeletedTopics else {
                    write(.sharePartition(group, partition, nil), effects: &effects)
                    continue
                }
                keptNames.insert(state.topicName)
                if state.topicDeletionTime == nil {
                    write(.sharePartition(group, partition, state.afterTopicDeletion(at: now)), effects: &effects)
                }
            }
        }
    }
}

extension SharePartitionValue {
    /// The state that keeps a deleted topic's name. `time` is in milliseconds since 1970.
    fileprivate func afterTopicDeletion(at time: Int64) -> SharePartitionValue {
        var kept = SharePartitionValue(startingAt: startOffset)
        kept.topicName = topicName
        kept.partitionCount = partitionCount
        kept.writeTimestamp = time
        return kept
    }

    /// The time given to `afterTopicDeletion`. Other states get a timestamp only from a leader, which has claimed them
    /// first.
    fileprivate var topicDeletionTime: Int64? { claim == .zero && writeTimestamp > 0 ? writeTimestamp : nil }
}
