import BugInjection
import Bytes
import Coordination
import KafkaMessages
import KafkaProtocol
import Metadata

/// A command about the delivery states of one share group.
public enum ShareStateCommand: Sendable {
    /// A partition's leader becomes the only writer of its state, which it gets. The value is the first state, if there is none.
    case claim(TopicIDPartition, SharePartitionValue, createsGroup: Bool)
    /// Fails with FENCED_STATE_EPOCH unless the value has the newest claim.
    case write(TopicIDPartition, SharePartitionValue)
    /// Gets all states.
    case read
    /// Forgets all deliveries of these partitions, and starts at these offsets; a negative one deletes the state.
    case alter([TopicIDPartition: Int64])
    case delete(topics: Set<UUID>)
}

/// Stores the delivery states that the leaders of a share group's partitions compute, as `OffsetManager` stores offsets.
struct ShareStateManager {
    let store: GroupStore
    let group: Name

    private var states: ShareStates { store.shares.groups[group] ?? [:] }

    func handle(_ command: ShareStateCommand, _ effects: inout Effects<GroupMachine>) -> Result<
        ShareStates, MemberRefusal
    > {
        Result { () throws(MemberRefusal) in
            switch command {
            case .claim(let partition, let first, let createsGroup):
                try open(creating: createsGroup, &effects)
                return [partition: try claim(partition, first, &effects)]
            case .write(let partition, let value): try write(partition, value, &effects)
            case .read: return states
            case .alter([:]) where store.groups[group] == nil: break
            case .alter(let offsets):
                try open(creating: true, mustBeEmpty: true, &effects)
                for (partition, offset) in offsets {
                    store.write(
                        .sharePartition(group, partition, offset < 0 ? nil : state(of: partition, at: offset)), &effects
                    )
                }
            case .delete(let topics):
                try open(creating: false, mustBeEmpty: true, &effects)
                store.deleteShares(of: group, &effects, where: topics.contains)
            }
            return [:]
        }
    }

    private func open(creating: Bool, mustBeEmpty: Bool = false, _ effects: inout Effects<GroupMachine>)
        throws(MemberRefusal)
    {
        guard !group.isEmpty else { throw MemberRefusal(.invalidGroupId, "The group id is empty.") }
        if creating, store.groups[group] == nil { store.write(.kind(group, ModernGroup(.share).kindValue), &effects) }
        guard let found = store.groups[group], found.kind == .share else { throw store.absence(of: group, as: .share) }
        if mustBeEmpty, !found.isEmpty { throw MemberRefusal(.nonEmptyGroup, "The group is not empty.") }
    }

    private func claim(
        _ partition: TopicIDPartition, _ first: SharePartitionValue, _ effects: inout Effects<GroupMachine>
    )
        throws(MemberRefusal) -> SharePartitionValue
    {
        guard let partitions = store.image.topics[partition.topic]?.partitions,
            partitions.indices.contains(Int(partition.partition))
        else { throw MemberRefusal(.unknownTopicOrPartition, "") }
        // A former leader would do no harm, but it would keep the present one from working.
        guard first.leaderEpoch >= partitions[Int(partition.partition)].leaderEpoch.rawValue else {
            throw MemberRefusal(.fencedLeaderEpoch, "")
        }
        var value = states[partition] ?? state(of: partition, at: wasAddedLater(partition) ? 0 : first.startOffset)
        if PlantedBug.shareStartChosenAgain.isOn, value.unfinishedCount == 0 {
            value = state(of: partition, at: first.startOffset)
        }
        (value.claim, value.sequence, value.leaderEpoch) = (effects.makeID(), 0, first.leaderEpoch)
        store.write(.sharePartition(group, partition, value), &effects)
        return value
    }

    /// All records of a partition that was added while the group read the topic are new to the group.
    private func wasAddedLater(_ partition: TopicIDPartition) -> Bool {
        states[TopicIDPartition(topic: partition.topic, partition: 0)].map { $0.partitionCount <= partition.partition }
            ?? false
    }

    private func write(
        _ partition: TopicIDPartition, _ value: SharePartitionValue, _ effects: inout Effects<GroupMachine>
    ) throws(MemberRefusal) {
        guard let stored = states[partition], stored.claim == value.claim else {
            throw MemberRefusal(.fencedStateEpoch, "")
        }
        // A write that was overtaken is part of the one that has overtaken it.
        if value.sequence > stored.sequence { store.write(.sharePartition(group, partition, value), &effects) }
    }

    private func state(of partition: TopicIDPartition, at offset: Int64) -> SharePartitionValue {
        var value = SharePartitionValue()
        (value.startOffset, value.nextOffset) = (offset, offset)
        value.partitionCount = Int32(clamping: store.image.topics[partition.topic]?.partitions.count ?? .max)
        return value
    }
}
