import MartletBugInjection
import MartletBytes
import MartletClocks
import MartletCollections
import MartletCoordination
import MartletKafkaMessages
import MartletKafkaProtocol
import MartletLagHistory
import MartletMetadata
import MartletQuotas

/// The state that all parts of a `GroupMachine` share, and the one place where records change it.
final class GroupStore {
    let ledger: GroupLedger
    var groups: GroupTable
    var offsets: OffsetsTable
    var shares: ShareTable
    /// The lag histories, by `LagChunkKey.group`.
    var lagRings = RevertibleDictionary<Name?, LagRing>()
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
    /// By streams group: until when its first target is delayed, by `CoordinatorTime.clock`.
    var initialDelays: [Name: MonotonicTime] = [:]
    /// By streams group: the member that has asked all to shut down.
    var shutdowns: [Name: Name] = [:]
    /// By streams group: until when no member is asked for the topology's description, by `CoordinatorTime.clock`.
    var descriptionBackoffs: [Name: MonotonicTime] = [:]

    init(image: ClusterImage, rules: GroupRules, budget: StateBudget) {
        ledger = GroupLedger(budget: budget)
        groups = GroupTable(ledger: ledger)
        offsets = OffsetsTable(ledger: ledger)
        shares = ShareTable(ledger: ledger)
        self.image = image
        self.rules = rules
        topics = TopicMetadataCache(image)
    }

    func metadataChanged(to image: ClusterImage, removedTopics: Set<Name>) {
        topics.metadataChanged(
            to: image, createsOrDeletesTopics: !removedTopics.isEmpty || image.topics.count != self.image.topics.count)
        self.image = image
    }

    /// The present state of a group.
    ///
    /// - Precondition: there is a modern group of that name.
    func modern(_ name: Name) -> ModernGroup {
        guard case .modern(let group) = groups[name] else { preconditionFailure("no modern group \(name)") }
        return group
    }

    func modernIfAny(_ name: Name) -> ModernGroup? {
        if case .modern(let group) = groups[name] { group } else { nil }
    }

    /// The group, unless it is of a kind that cannot have members of the classic protocol.
    func groupWithClassicMembers(_ name: Name) -> Group? {
        groups[name].flatMap { $0.kind ?? .consumer == .consumer ? $0 : nil }
    }

    /// Whether a name belongs to a share group: one that exists, or one that has only its settings so far.
    func isShareGroup(_ name: Name) -> Bool {
        guard let group = groups[name] else { return rules.reservedForShareGroups.contains(name) }
        return group.kind == .share
    }

    /// The error for a group that does not exist, or is of another kind.
    func absence(of name: Name, as kind: GroupKind) -> MemberRefusal {
        MemberRefusal(
            code: .groupIdNotFound,
            message: "Group \(name) \(groups[name] == nil ? "not found" : "is not a \(kind.rawValue) group").")
    }

    func settings(of name: Name) -> GroupRules.Overridable {
        rules.settings(of: name, kind: groups[name]?.kind ?? .consumer)
    }

    func sessionTimeout(of member: ModernMember, in name: Name) -> Int64 {
        member.metadata.classic.map { Int64($0.sessionTimeout) } ?? settings(of: name).sessionTimeout
    }

    // MARK: Writing

    /// Writes a record and applies it.
    func write(_ record: GroupRecord, effects: inout Effects<GroupMachine>) {
        effects.write(record)
        guard case .records(let producer) = effects.transaction else { return apply(record, in: effects.version) }
        apply(record, pendingFor: producer.id, in: effects.version)
    }

    /// Removes an empty group and its records.
    func remove(groupID name: Name, group: Group, effects: inout Effects<GroupMachine>) {
        deleteLagHistory(of: name, effects: &effects)
        deleteOwner(of: name, effects: &effects)
        switch group {
        case .classic:
            effects.write(.classicGroup(name, nil))
            groups.set(name, to: nil, in: effects.version)
        case .modern(let group): removeModern(groupID: name, group: group, effects: &effects)
        }
    }

    /// Deletes all records of a group.
    func removeModern(groupID name: Name, group: ModernGroup, effects: inout Effects<GroupMachine>) {
        let members = group.members.keys.sorted()
        for pattern in group.patterns.keys.sorted() {
            write(.consumerPattern(name, pattern: pattern, nil), effects: &effects)
        }
        for member in members { write(.consumerCurrent(name, member: member, nil), effects: &effects) }
        for member in members { write(.consumerTargetMember(name, member: member, nil), effects: &effects) }
        write(.consumerTarget(name, nil), effects: &effects)
        if group.hasPartitionsRecord { write(.consumerPartitions(name), effects: &effects) }
        for member in members { write(.consumerMember(name, member: member, nil), effects: &effects) }
        if group.kind != .consumer { write(.kind(name, nil), effects: &effects) }
        write(.consumerGroup(name, nil), effects: &effects)
        initialDelays[name] = nil
        shutdowns[name] = nil
        descriptionBackoffs[name] = nil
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
    func removeModernMember(groupID name: Name, memberID member: Name, effects: inout Effects<GroupMachine>) {
        write(.consumerCurrent(name, member: member, nil), effects: &effects)
        write(.consumerTargetMember(name, member: member, nil), effects: &effects)
        write(.consumerMember(name, member: member, nil), effects: &effects)
        awaited.remove(.consumerRebalance(name, member: member))
    }

    // MARK: Applying

    func apply(_ record: GroupRecord, in version: StateVersion) {
        switch record {
        case .offset(let key, let value):
            let group = Name(key.group)
            // The first offset creates the group, if there is none.
            if value != nil, groups[group] == nil { groups.found(group, in: version) }
            offsets.apply(key, value: value, in: version)
        case .classicGroup(let group, let value): applyClassic(groupID: group, value: value, in: version)
        case .sharePartition(let group, let partition, let value):
            shares.set(value, group: group, partition: partition, in: version)
        case .lagChunk(let key, let chunk): applyLagChunk(chunk, of: key.group, in: version)
        case .owner(let group, let value):
            groups.setOwner(of: group, to: value.map { StateOwner(fingerprint: $0.owner) }, in: version)
        case .kind, .consumerGroup, .consumerPartitions, .consumerMember, .consumerTarget, .consumerTargetMember,
            .consumerCurrent, .consumerPattern:
            applyModern(record, in: version)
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

    private func applyClassic(groupID name: Name, value: GroupMetadataValue?, in version: StateVersion) {
        switch groups[name] {
        // A group that becomes a consumer group deletes its classic record. The consumer group stays.
        case .modern where value == nil: return
        default: groups.set(name, to: value.map { .classic(ClassicGroup($0)) }, in: version)
        }
    }

    private func applyModern(_ record: GroupRecord, in version: StateVersion) {
        let name = record.group
        if case .consumerGroup(_, nil) = record {
            if case .modern = groups[name] { groups.set(name, to: nil, in: version) }
            return
        }
        var group: ModernGroup
        if case .modern(let found) = groups[name] {
            group = found
        } else {
            // A tombstone has no effect if the group is gone or is a classic group now.
            guard !record.isTombstone else { return }
            group = ModernGroup()
        }
        group.apply(record)
        groups.set(name, to: .modern(group), in: version)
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
        case .lagChunk(let key, _): key.group ?? ""
        case .classicGroup(let group, _), .consumerGroup(let group, _), .consumerPartitions(let group),
            .consumerMember(let group, _, _), .consumerTarget(let group, _), .consumerTargetMember(let group, _, _),
            .consumerCurrent(let group, _, _), .consumerPattern(let group, _, _), .kind(let group, _),
            .sharePartition(let group, _, _), .owner(let group, _):
            group
        }
    }

    /// Whether the record deletes its key.
    fileprivate var isTombstone: Bool {
        switch self {
        case .offset(_, let value): value == nil
        case .classicGroup(_, let value): value == nil
        case .consumerGroup(_, let value): value == nil
        case .kind(_, let value): value == nil
        case .sharePartition(_, _, let value): value == nil
        case .lagChunk(_, let chunk): chunk == nil
        case .owner(_, let value): value == nil
        case .consumerPartitions: true
        case .consumerMember(_, _, let value): value == nil
        case .consumerTarget(_, let value): value == nil
        case .consumerTargetMember(_, _, let value): value == nil
        case .consumerCurrent(_, _, let value): value == nil
        case .consumerPattern(_, _, let value): value == nil
        }
    }
}
