public import MartletBytes
import MartletCollections
import MartletCoordination
import MartletKafkaMessages
import MartletMetadata

/// How many groups a machine holds, and of what kind.
public struct GroupCounts: Sendable, Equatable {
    /// The number of classic groups by state, with Kafka's names of the states. States without groups are left out.
    public var classic: [String: Int] = [:]
    public var modern: [GroupKind: [String: Int]] = [:]
    /// How many offsets are stored, one for each partition and group.
    public var offsets = 0

    public init() {}
}

/// Where a log ends for its readers.
public struct LogEnds: Sendable {
    public let highWatermark: Int64
    /// Only markers and aborted records lie behind this offset.
    let recordsEnd: Int64

    public init(highWatermark: Int64, recordsEnd: Int64) {
        self.highWatermark = highWatermark
        self.recordsEnd = recordsEnd
    }
}

/// The measured values of one group.
public struct MeasuredGroup: Sendable {
    /// A partition for which the group has an offset, or which a member reads.
    public struct Partition: Sendable {
        public var topic: Name
        public var partition: Int32
        /// nil if a member reads the partition and no offset was committed.
        public var committed: Int64?
        /// For a share group. One slow job holds its start offset back, so that offset says little about its lag.
        public var backlog: ShareBacklog?
        var skipped = SkippedOffsets()
        /// Whether aborted records are jobs for this share group.
        var readsAborted = false

        /// The offsets up to the last unread record; nil without a committed offset.
        public func lag(in log: LogEnds) -> Int64? {
            guard let committed else { return nil }
            // The committed offset and the log's end were read at different times, and clients may commit any number.
            let position = max(0, backlog?.nextOffset ?? committed)
            return countOffsets(from: position, in: log) &+ (backlog?.earlierCount ?? 0)
        }
    }

    /// The records that wait for the workers of a share group.
    public struct ShareBacklog: Sendable {
        public var firstOffset: Int64
        /// All records from here on wait.
        public var nextOffset: Int64
        /// How many wait before `nextOffset`.
        public var earlierCount: Int64
    }

    public var name: Name
    public var members: Int
    public var partitions: [Partition]
}

extension GroupMachine {
    public var groupCount: Int { store.groups.current.count }

    public var groupNames: some Sequence<Name> { store.groups.current.keys }

    /// The stored states of the partitions of share groups, by group.
    public var shares: [Name: ShareStates] { store.shares.groups }

    /// The same with the states that added partitions and recreated topics will begin with.
    public var sharesWithAddedPartitions: [(key: Name, value: ShareStates)] {
        store.shares.groups.keys.map { ($0, ShareStateManager(store: store, group: $0).statesWithAddedPartitions) }
    }

    public func has(_ group: Name) -> Bool { store.groups[group] != nil }

    public var counts: GroupCounts {
        var counts = store.groups.stateCounts
        counts.offsets = store.offsets.count
        return counts
    }

    /// For how many partitions a group has an offset.
    public func offsetCount(of group: Name) -> Int {
        store.offsets.groups[group]?.values.reduce(0) { $0 + $1.count } ?? store.shares.groups[group]?.count ?? 0
    }

    /// Returns nil if the group does not exist.
    public func measure(_ name: Name) -> MeasuredGroup? {
        guard var measured = findPositions(of: name) else { return nil }
        measured.partitions = measured.partitions.map { $0.addingSkippedOffsets(from: store.image) }
        return measured
    }

    private func findPositions(of name: Name) -> MeasuredGroup? {
        guard let group = store.groups[name] else { return nil }
        var measured = MeasuredGroup(name: name, members: group.memberCount, partitions: [])
        for (key, state) in ShareStateManager(store: store, group: name).statesWithAddedPartitions {
            guard let topic = store.image.topics[key.topicID] else { continue }
            var partition = MeasuredGroup.Partition(
                topic: Name(topic.name), partition: key.partition, committed: state.startOffset)
            partition.backlog = MeasuredGroup.ShareBacklog(
                firstOffset: state.hasDeferredRecords ? state.lagStartOffset : state.startOffset,
                nextOffset: state.nextOffset, earlierCount: state.unfinishedCount)
            partition.readsAborted = store.rules.settings(of: name, kind: .share).readsAborted
            measured.partitions.append(partition)
        }
        // A redrive's offset stays at the first unsent letter, however many behind it were sent, so it gives no lag.
        if group.kind == .share || store.rules.redriveGroups.contains(name) { return measured }
        let committed = store.offsets.groups[name] ?? [:]
        for (topic, partitions) in committed where !store.rules.isRedriveProgress(of: name, in: topic) {
            for (partition, offset) in partitions {
                measured.partitions.append(.init(topic: topic, partition: partition, committed: offset.offset))
            }
        }
        for (topic, partitions) in group.assignedPartitions(store.image.topics) {
            for partition in partitions where committed[topic]?[partition] == nil {
                measured.partitions.append(.init(topic: topic, partition: partition))
            }
        }
        return measured
    }
}

extension Group {
    /// The partitions that the members read, by topic, without those that do not exist.
    func assignedPartitions(_ topics: TopicsImage) -> [Name: Set<Int32>] {
        switch self {
        case .classic(let group):
            return group.assignedPartitions().reduce(into: [:]) { result, row in
                guard let topic = topics[row.key.text] else { return }
                result[row.key] = row.value.filter { topic.partitions.indices.contains(Int($0)) }
            }
        case .modern(let group):
            var result: [Name: Set<Int32>] = [:]
            for member in group.members.values {
                for (id, partitions) in member.current.assigned {
                    guard let topic = topics[id] else { continue }
                    result[Name(topic.name), default: []].formUnion(partitions.keys)
                }
            }
            return result
        }
    }

    var memberCount: Int {
        switch self {
        case .classic(let group): group.members.count
        case .modern(let group): group.members.count
        }
    }
}
