import Bytes
import Coordination
import KafkaMessages
import Metadata

/// The delivery states of partitions in one share group.
public typealias ShareStates = [TopicIDPartition: SharePartitionValue]

/// The stored states of all share groups. Changes can be reverted until they are committed.
struct ShareTable {
    private(set) var groups: [Name: ShareStates] = [:]
    private var journal = UndoJournal<(group: Name, partition: TopicIDPartition, previous: SharePartitionValue?)>()

    mutating func set(
        _ group: Name, _ partition: TopicIDPartition, _ value: SharePartitionValue?, in version: StateVersion
    ) {
        journal.append((group, partition, groups[group]?[partition]), in: version)
        groups.set(group, partition, value)
    }

    mutating func commit(upTo version: StateVersion) { journal.commit(upTo: version) }

    mutating func revert(to version: StateVersion) {
        journal.revert(to: version) { groups.set($0.group, $0.partition, $0.previous) }
    }
}

extension [Name: ShareStates] {
    fileprivate mutating func set(_ group: Name, _ partition: TopicIDPartition, _ value: SharePartitionValue?) {
        self[group, default: [:]][partition] = value
        if value == nil, self[group]?.isEmpty == true { self[group] = nil }
    }
}

extension GroupStore {
    func deleteShares(
        of group: Name, _ effects: inout Effects<GroupMachine>, where isDeleted: (_ topic: UUID) -> Bool = { _ in true }
    ) {
        for partition in (shares.groups[group] ?? [:]).keys where isDeleted(partition.topic) {
            write(.sharePartition(group, partition, nil), &effects)
        }
    }

    /// Deletes the states of deleted topics.
    func deleteOrphanedShares(_ effects: inout Effects<GroupMachine>) {
        for group in shares.groups.keys {
            effects.separate()
            deleteShares(of: group, &effects) { image.topics[$0] == nil }
        }
    }
}
