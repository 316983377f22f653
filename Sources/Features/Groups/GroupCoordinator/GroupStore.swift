import BugInjection
import Bytes
import Coordination
import KafkaMessages
import MartletCollections
import Metadata

/// The state that all parts of a `GroupMachine` share, and the one place where records change it.
final class GroupStore {
    var groups = GroupTable()
    var offsets = OffsetsTable()
    var rules: GroupRules
    private(set) var image: ClusterImage

    // Soft state, which is neither stored nor reverted:

    var topics: TopicMetadataCache
    /// The deadlines by which members of the classic protocol in consumer groups have to join or to sync.
    var awaited: Set<GroupTimer> = []
    /// By group.
    var assignments: [Name: RunningAssignment] = [:]
    /// By group: the patterns that its next heartbeats evaluate.
    var duePatterns: [Name: ArraySlice<Name>] = [:]

    init(image: ClusterImage, rules: GroupRules) {
        self.image = image
        self.rules = rules
        topics = TopicMetadataCache(image)
    }

    func metadataChanged(to image: ClusterImage, _ removedTopics: Set<Name>) {
        topics.metadataChanged(
            to: image, createsOrDeletesTopics: !removedTopics.isEmpty || image.topics.count != self.image.topics.count)
        self.image = image
    }

    /// The present state of a group.
    ///
    /// - Precondition: there is a consumer group of that name.
    func consumer(_ name: Name) -> ConsumerGroup {
        guard case .consumer(let group) = groups[name] else { preconditionFailure("no consumer group \(name)") }
        return group
    }

    func consumerIfAny(_ name: Name) -> ConsumerGroup? {
        if case .consumer(let group) = groups[name] { group } else { nil }
    }

    // MARK: Writing

    /// Writes a record and applies it.
    func write(_ record: GroupRecord, _ effects: inout Effects<GroupMachine>) {
        effects.write(record)
        guard case .records(let producer) = effects.transaction else { return apply(record, in: effects.version) }
        apply(record, pendingFor: producer.id, in: effects.version)
    }

    /// Removes an empty group and its records.
    func remove(_ name: Name, _ group: Group, _ effects: inout Effects<GroupMachine>) {
        switch group {
        case .classic:
            effects.write(.classicGroup(name, nil))
            groups.set(name, nil, in: effects.version)
        case .consumer(let group): removeConsumer(name, group, &effects)
        }
    }

    /// Deletes all records of a group.
    func removeConsumer(_ name: Name, _ group: ConsumerGroup, _ effects: inout Effects<GroupMachine>) {
        let members = group.members.keys.sorted()
        for pattern in group.patterns.keys.sorted() {
            write(.consumerPattern(name, pattern: pattern, nil), &effects)
        }
        for member in members { write(.consumerCurrent(name, member: member, nil), &effects) }
        for member in members { write(.consumerTargetMember(name, member: member, nil), &effects) }
        write(.consumerTarget(name, nil), &effects)
        if group.hasPartitionsRecord { write(.consumerPartitions(name), &effects) }
        for member in members { write(.consumerMember(name, member: member, nil), &effects) }
        write(.consumerGroup(name, nil), &effects)
        topics.invalidate(name)
        awaited = awaited.filter { !$0.isOfConsumer(name) }
        abandonWork(of: name)
    }

    /// Gives up what was begun for a group that is removed or reverted.
    func abandonWork(of name: Name) {
        assignments[name]?.isObsolete = true
        duePatterns[name] = nil
    }

    /// Deletes all records of a member.
    func removeConsumerMember(_ name: Name, _ member: Name, _ effects: inout Effects<GroupMachine>) {
        write(.consumerCurrent(name, member: member, nil), &effects)
        write(.consumerTargetMember(name, member: member, nil), &effects)
        write(.consumerMember(name, member: member, nil), &effects)
        awaited.remove(.consumerRebalance(name, member: member))
    }

    // MARK: Applying

    func apply(_ record: GroupRecord, in version: StateVersion) {
        switch record {
        case .offset(let key, let value):
            let group = Name(key.group)
            // The first offset creates the group, if there is none.
            if value != nil, groups[group] == nil { groups.found(group, in: version) }
            offsets.apply(key, value, in: version)
        case .classicGroup(let group, let value): applyClassic(group, value, in: version)
        case .consumerGroup, .consumerPartitions, .consumerMember, .consumerTarget, .consumerTargetMember,
            .consumerCurrent, .consumerPattern:
            applyConsumer(record, in: version)
        }
    }

    func apply(_ record: GroupRecord, pendingFor producerID: Int64, in version: StateVersion) {
        if PlantedBug.offsetsAppliedBeforeMarker.isOn { return apply(record, in: version) }
        guard case .offset(let key, let value?) = record else { return }
        if groups[Name(key.group)] == nil { groups.found(Name(key.group), in: version) }
        offsets.pending.add(value, for: .init(key), of: producerID, in: version)
    }

    func apply(_ marker: TransactionMarker, in version: StateVersion) {
        for group in offsets.apply(marker, in: version) where groups[group] == nil { groups.found(group, in: version) }
    }

    private func applyClassic(_ name: Name, _ value: GroupMetadataValue?, in version: StateVersion) {
        switch groups[name] {
        // A group that becomes a consumer group deletes its classic record. The consumer group stays.
        case .consumer where value == nil: return
        default: groups.set(name, value.map { .classic(ClassicGroup($0)) }, in: version)
        }
    }

    private func applyConsumer(_ record: GroupRecord, in version: StateVersion) {
        let name = record.group
        if case .consumerGroup(_, nil) = record {
            if case .consumer = groups[name] { groups.set(name, nil, in: version) }
            return
        }
        var group: ConsumerGroup
        if case .consumer(let found) = groups[name] {
            group = found
        } else {
            // A tombstone has no effect if the group is gone or is a classic group now.
            guard !record.isTombstone else { return }
            group = ConsumerGroup()
        }
        group.apply(record)
        groups.set(name, .consumer(group), in: version)
    }
}

extension GroupTimer {
    fileprivate func isOfConsumer(_ name: Name) -> Bool {
        if case .consumerRebalance(name, _) = self { true } else { false }
    }
}

extension GroupRecord {
    /// The group that the record belongs to.
    fileprivate var group: Name {
        switch self {
        case .offset(let key, _): Name(key.group)
        case .classicGroup(let group, _), .consumerGroup(let group, _), .consumerPartitions(let group),
            .consumerMember(let group, _, _), .consumerTarget(let group, _), .consumerTargetMember(let group, _, _),
            .consumerCurrent(let group, _, _), .consumerPattern(let group, _, _):
            group
        }
    }

    /// Whether the record deletes its key.
    fileprivate var isTombstone: Bool {
        switch self {
        case .offset(_, let value): value == nil
        case .classicGroup(_, let value): value == nil
        case .consumerGroup(_, let value): value == nil
        case .consumerPartitions: true
        case .consumerMember(_, _, let value): value == nil
        case .consumerTarget(_, let value): value == nil
        case .consumerTargetMember(_, _, let value): value == nil
        case .consumerCurrent(_, _, let value): value == nil
        case .consumerPattern(_, _, let value): value == nil
        }
    }
}
