public import MartletBytes
import MartletCoordination
public import MartletLagHistory
import MartletMetadata

/// One step of a round that samples the lag of a coordinator's groups.
public struct LagSampling: Sendable {
    /// The offsets that a partition has.
    public struct LogBounds: Sendable {
        /// nil if the leader runs an earlier build, which does not report it.
        let start: Int64?
        let ends: LogEnds

        public init(start: Int64?, ends: LogEnds) {
            self.start = start
            self.ends = ends
        }
    }

    let slot: LagSlot
    let groups: [Name]
    let logs: [TopicPartition: LogBounds]
    let completesRound: Bool

    /// - Parameters:
    ///   - logs: a group gets a gap unless all its `sampledPartitions` are among them.
    ///   - completesRound: whether all other groups of the coordinator were sampled by earlier steps.
    public init(slot: LagSlot, groups: [Name], logs: [TopicPartition: LogBounds], completesRound: Bool) {
        self.slot = slot
        self.groups = groups
        self.logs = logs
        self.completesRound = completesRound
    }
}

/// A group's samples, and the topics whose lag they sum up.
public struct GroupLagHistory: Sendable {
    public let series: LagSeries
    public let topics: [Name]
}

/// The key of a `LagChunk` in the log: the type of the record, the group as a nullable string, and the position as an int8.
public struct LagChunkKey: Sendable {
    static let recordType: Int16 = 1009

    /// nil for the ring that marks the coordinator's complete rounds.
    let group: Name?
    let position: Int

    init(group: Name?, position: Int) {
        self.group = group
        self.position = position
    }

    /// Reads what follows the type of the record.
    init(from cursor: inout ByteCursor) throws(DecodeError) {
        group = try cursor.nullableString(compact: false).map { Name($0) }
        position = Int(try cursor.int8())
    }

    func encoded() throws(EncodeError) -> [UInt8] {
        var writer = ByteWriter()
        writer.write(Self.recordType)
        try writer.write(group?.text, compact: false)
        writer.write(Int8(position))
        return writer.bytes
    }
}

/// Stores samples of the lag of groups.
struct LagRecorder {
    /// A group whose topics have longer names in all gets gaps, so that a record always fits into a batch.
    private static let maximumTopicBytes = 64 << 10

    let machine: GroupMachine
    private var store: GroupStore { machine.store }

    func record(_ sampling: LagSampling, effects: inout Effects<GroupMachine>) {
        for name in sampling.groups {
            // The group may have been deleted while the ends of its logs were looked up.
            guard let group = machine.measure(name) else { continue }
            var partitions = group.sampledPartitions(topics: store.image.topics)
            if partitions.contains(where: { $0.committed == nil }), isRunning(group, in: sampling.slot) {
                partitions.removeAll { $0.committed == nil }
            }
            noteLogEnds(of: partitions, for: name, in: sampling)
            let topics = Set(partitions.map(\.topic))
            let topicBytes = topics.reduce(0) { $0 + $1.text.utf8.count }
            let lag = topicBytes <= Self.maximumTopicBytes ? totalLag(of: partitions, logs: sampling.logs) : nil
            let ring = store.lagRings[name] ?? LagRing()
            if let chunk = ring.chunk(recording: lag, of: topics, in: sampling.slot) {
                write(chunk, of: name, effects: &effects)
            }
        }
        if sampling.completesRound, !store.lagRings.current.isEmpty {
            let rounds = store.lagRings[nil] ?? LagRing()
            write(rounds.chunk(completingRoundIn: sampling.slot), of: nil, effects: &effects)
        }
    }

    /// A group that runs commits what it reads. Where it has no offset, it has begun at the end or does not read at all.
    private func isRunning(_ group: MeasuredGroup, in slot: LagSlot) -> Bool {
        guard group.members == 0 else { return true }
        let offsets = (store.offsets.groups[group.name] ?? [:]).values.lazy.flatMap(\.values)
        return offsets.contains { $0.commitTimestamp >= slot.startTime - slot.interval }
    }

    /// That tells for how long a record without a timestamp has waited.
    private func noteLogEnds(of partitions: [MeasuredGroup.Partition], for group: Name, in sampling: LagSampling) {
        for partition in partitions {
            guard let end = sampling.logs[partition.id]?.ends.recordsEnd else { continue }
            store.offsets.noteLogEnd(
                end, of: group, topic: partition.topic, partition: partition.partition, at: sampling.slot.startTime)
        }
    }

    /// Returns nil if there is no partition, or the lag of one is not known.
    private func totalLag(
        of partitions: [MeasuredGroup.Partition], logs: [TopicPartition: LagSampling.LogBounds]
    ) -> Int64? {
        var total: Int64?
        for partition in partitions {
            guard let log = logs[partition.id] else { return nil }
            let recordCount = log.start.map {
                partition.addingSkippedOffsets(from: store.image).countOffsets(from: $0, in: log.ends)
            }
            guard let lag = partition.lag(in: log.ends) ?? recordCount else { return nil }
            total = (total ?? 0) &+ lag
        }
        return total
    }

    private func write(_ chunk: LagChunk, of group: Name?, effects: inout Effects<GroupMachine>) {
        effects.separate()
        store.write(.lagChunk(LagChunkKey(group: group, position: chunk.position), chunk), effects: &effects)
    }
}

extension MeasuredGroup {
    /// All partitions of the topics in which the group has an offset. Those without an offset count once the group has
    /// stopped, or it would show no lag while an added partition fills.
    fileprivate func sampledPartitions(topics: TopicsImage) -> [Partition] {
        var sampled = partitions.filter { $0.committed != nil }
        // A share group has a position in an added partition from the start.
        let consumed = Dictionary(grouping: sampled.filter { $0.backlog == nil }, by: \.topic)
        for (topic, committed) in consumed {
            let committedIndexes = Set(committed.map(\.partition))
            let partitionCount = Int32(topics[topic.text]?.partitions.count ?? 0)
            for index in 0..<partitionCount where !committedIndexes.contains(index) {
                sampled.append(Partition(topic: topic, partition: index))
            }
        }
        return sampled
    }
}

extension MeasuredGroup.Partition {
    fileprivate var id: TopicPartition { TopicPartition(topic: topic.text, partition: partition) }
}

extension GroupStore {
    /// The chunks of a history are only deleted together, so the first tombstone removes the whole ring.
    func applyLagChunk(_ chunk: LagChunk?, of group: Name?, in version: StateVersion) {
        guard let chunk else {
            lagRings.set(group, nil, in: version)
            return
        }
        var ring = lagRings[group] ?? LagRing()
        ring.store(chunk)
        lagRings.set(group, ring, in: version)
    }

    func deleteLagHistory(of group: Name, effects: inout Effects<GroupMachine>) {
        guard lagRings[group] != nil else { return }
        for position in 0..<LagRing.chunkCount {
            write(.lagChunk(LagChunkKey(group: group, position: position), nil), effects: &effects)
        }
    }

    /// Deletes the histories of groups that the log does not have: an earlier release has deleted them, or they had no
    /// record but their offsets, and those were deleted.
    func deleteOrphanedLagHistories(_ effects: inout Effects<GroupMachine>) {
        for case let group? in lagRings.current.keys where groups[group] == nil {
            effects.separate()
            deleteLagHistory(of: group, effects: &effects)
        }
    }
}

extension GroupMachine {
    /// The partitions whose bounds `LagSampling` needs for a group.
    public func sampledPartitions(of group: Name) -> [TopicPartition] {
        measure(group)?.sampledPartitions(topics: store.image.topics).map(\.id) ?? []
    }

    /// A group's history in the window that ends with a slot. That of an unknown group has only gaps.
    public func lagHistory(of group: Name, through newest: LagSlot) -> GroupLagHistory {
        let ring = store.lagRings[group] ?? LagRing()
        let series = ring.series(through: newest, rounds: store.lagRings[nil] ?? LagRing())
        return GroupLagHistory(series: series, topics: ring.topics)
    }
}
