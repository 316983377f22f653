import MartletBytes
import MartletCollections
import MartletKafkaMessages
import MartletKafkaProtocol
import MartletMetadata

/// A consumer, share or streams group: one in which the broker assigns. The name is Kafka's.
///
/// All of the group is hard state, which follows from its records. A change makes a new value, which shares all
/// unchanged parts with the old one.
struct ModernGroup: Sendable, Equatable {
    /// The topics that a pattern matched when it was last evaluated.
    struct ResolvedPattern: Sendable, Equatable {
        var topics: Set<Name> = []
        /// The offset of the metadata with which the pattern was evaluated.
        var version: Int64 = -1
        /// Milliseconds since 1970.
        var time: Int64 = 0
    }

    private(set) var kind = GroupKind.consumer
    /// Of a streams group. It never changes.
    private(set) var topology: StreamsTopology?
    /// Of a streams group, once a member has sent it.
    private(set) var topologyDescription: StoredTopologyDescription?
    /// Whether topics of the topology were missing or wrong when the epoch was last raised.
    private(set) var isNotReady = false
    private(set) var assignment = GroupAssignment()
    private(set) var members: PersistentMap<Name, ModernMember> = [:]
    /// Member ids by the instance ids of static members.
    private(set) var instances: PersistentMap<Name, Name> = [:]
    private(set) var patterns: PersistentMap<Name, ResolvedPattern> = [:]
    /// How many members subscribe to each topic by name, and how many use each pattern.
    private var topicReaders: PersistentMap<Name, Int> = [:]
    private var patternUsers: PersistentMap<Name, Int> = [:]
    /// Whether the log has a partition metadata record of the group, which Kafka wrote up to 4.0.
    private(set) var hasPartitionsRecord = false
    /// The memory of the members and the patterns.
    private var membershipBytes = 0

    init(_ kind: GroupKind = .consumer, topology: StreamsTopology? = nil) {
        self.kind = kind
        self.topology = topology
    }

    /// Makes a consumer group of the members of a classic one. Their targets are the partitions that the leader has
    /// assigned.
    ///
    /// - Precondition: each member has the group's epoch, and all of its target.
    init(epoch: Int32, metadataHash: Int64, members: [ModernMember]) {
        assignment.setEpoch(epoch, metadataHash: metadataHash)
        assignment.setTargetEpoch(epoch, at: 0, members: [])
        for member in members {
            set(member, of: member.id)
            assignment.targets[member.id] = member.current.assigned.withoutEpochs
        }
    }

    // MARK: Reading

    var epoch: Int32 { assignment.epoch }

    /// The memory of all that the members have added to the group.
    var byteCount: Int {
        // A topology is kept encoded, and decoded with its indexes.
        let topologyBytes = 4 * (topology?.stored?.count ?? 0)
        return membershipBytes + topologyBytes + (topologyDescription?.bytes.count ?? 0)
    }

    var state: GroupAssignment.State { assignment.state }

    var stateName: String {
        if state == .empty { return state.name }
        return isNotReady ? "NotReady" : kind == .share ? "Stable" : state.name
    }

    var kindValue: GroupKindValue {
        GroupKindValue(
            kind: kind.rawValue, topology: topology?.stored ?? [], topologyDescription: topologyDescription?.bytes ?? []
        )
    }

    var orderedMembers: [ModernMember] { members.values.sorted { $0.id < $1.id } }

    func staticMember(_ instance: Name) -> ModernMember? { instances[instance].flatMap { members[$0] } }

    /// The topics that a member reads: those that it names, and those that its pattern matches.
    func topics(of member: ModernMember) -> Set<Name> {
        guard let pattern = member.metadata.pattern, let resolved = patterns[pattern] else {
            return member.metadata.topics
        }
        return member.metadata.topics.union(resolved.topics)
    }

    func reads(member: ModernMember, topic: Name) -> Bool {
        member.metadata.topics.contains(topic)
            || member.metadata.pattern.flatMap { patterns[$0] }?.topics.contains(topic) ?? false
    }

    /// The topics that at least one member reads.
    var subscribedTopics: Set<Name> {
        var topics = Set(topicReaders.keys)
        for pattern in usedPatterns { topics.formUnion(patterns[pattern]?.topics ?? []) }
        return topics
    }

    var usedPatterns: Set<Name> { Set(patternUsers.keys) }

    func uses(_ pattern: Name) -> Bool { patternUsers[pattern] != nil }

    func isSubscribed(to topic: Name) -> Bool {
        topicReaders[topic] != nil
            || patternUsers.contains { pattern, _ in patterns[pattern]?.topics.contains(topic) ?? false }
    }

    /// The assignor that most members request. In a tie, or if no member requests one, the first of those given.
    func preferredAssignor(of assignors: [Name]) -> Name {
        guard kind == .consumer else { return kind == .share ? ShareAssignor.name : StickyTaskAssignor.name }
        var votes: [Name: Int] = [:]
        for (_, member) in members {
            if let assignor = member.metadata.assignor { votes[assignor, default: 0] += 1 }
        }
        let most = assignors.map { votes[$0] ?? 0 }.max() ?? 0
        return assignors.first { votes[$0] ?? 0 == most } ?? UniformAssignor.name
    }

    /// Says whether a member may get a partition or a task now.
    func availability(for member: ModernMember) -> (TopicIDPartition) -> Bool {
        switch kind {
        case .consumer: return { assignment.isFree($0, for: member.id) }
        case .share: return { _ in true }
        case .streams:
            // The threads of a process share the directory of a task's state.
            let siblings = members.values.filter { $0.id != member.id && $0.processID == member.processID }
            return { task in
                (task.topicID.isOfStandbyTasks || assignment.isFree(task, for: member.id))
                    && siblings.allSatisfy {
                        $0.epoch(of: task.activeTask) == nil && $0.epoch(of: task.standbyTask) == nil
                    }
            }
        }
    }

    // MARK: Changing

    private mutating func set(_ member: ModernMember?, of id: Name) {
        let old = members[id]
        if let instance = old?.metadata.instanceID, instances[instance] == id { instances[instance] = nil }
        members[id] = member
        membershipBytes += (member?.byteCount ?? 0) - (old?.byteCount ?? 0)
        assignment.memberChanged(id, from: old?.current, to: member?.current)
        if let instance = member?.metadata.instanceID { instances[instance] = id }
        count(old?.metadata, change: -1, unless: member?.metadata)
        count(member?.metadata, change: 1, unless: old?.metadata)
    }

    private mutating func count(
        _ metadata: ModernMember.Metadata?, change: Int, unless other: ModernMember.Metadata?
    ) {
        guard let metadata else { return }
        if metadata.topics != other?.topics {
            for topic in metadata.topics { topicReaders.count(topic, change: change) }
        }
        if let pattern = metadata.pattern, pattern != other?.pattern { patternUsers.count(pattern, change: change) }
    }

    /// Applies a record of this group.
    mutating func apply(_ record: GroupRecord) {
        switch record {
        case .consumerGroup(_, let value?):
            assignment.setEpoch(value.epoch, metadataHash: value.metadataHash)
            isNotReady = value.isNotReady
        case .kind(_, let value):
            kind = value.flatMap { GroupKind(rawValue: $0.kind) } ?? .consumer
            topology = value.flatMap { StreamsTopology(stored: $0.topology) }
            topologyDescription = value.flatMap { StoredTopologyDescription(bytes: $0.topologyDescription) }
        case .consumerMember(_, let id, let value):
            guard let value else { return set(nil, of: id) }
            var member = members[id] ?? ModernMember(id: id)
            member.metadata = .init(value)
            // Members with the same topics share one set, so that comparing them is cheap.
            if let other = members.first(where: { _ in true })?.value.metadata.topics, other == member.metadata.topics {
                member.metadata.topics = other
            }
            set(member, of: id)
        case .consumerCurrent(_, let id, let value):
            // The tombstone of a member that is gone has no effect.
            guard var member = members[id] ?? value.map({ _ in ModernMember(id: id) }) else { return }
            member.current = value.map(CurrentAssignment.init) ?? CurrentAssignment()
            set(member, of: id)
        case .consumerTarget(_, let value):
            assignment.setTargetEpoch(
                value?.assignmentEpoch ?? 1, at: value?.assignmentTimestamp ?? 0,
                members: members.map(\.value.current))
        case .consumerTargetMember(_, let id, let value):
            assignment.targets[id] = value.map { stored in
                let rows = stored.topicPartitions.filter { !$0.partitions.isEmpty }
                return PartitionSet(rows.map { ($0.topicId, Set($0.partitions)) }) { $0.union($1) }
            }
        case .consumerPattern(_, let pattern, let value):
            let resolved = value.map {
                ResolvedPattern(topics: Set($0.topics.map { Name($0) }), version: $0.version, time: $0.timestamp)
            }
            membershipBytes += (resolved?.topics.byteCount ?? 0) - (patterns[pattern]?.topics.byteCount ?? 0)
            patterns[pattern] = resolved
        case .consumerPartitions: hasPartitionsRecord = true
        case .consumerGroup(_, nil), .offset, .classicGroup, .sharePartition, .lagChunk, .owner: break
        }
    }
}

extension PersistentMap<Name, Int> {
    /// Removes a count that reaches zero.
    fileprivate mutating func count(_ key: Name, change: Int) {
        let count = (self[key] ?? 0) + change
        self[key] = count == 0 ? nil : count
    }
}
