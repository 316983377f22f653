public import MartletBytes
import MartletCoordination
public import MartletLagHistory

/// One step of a round that samples the lag of a coordinator's groups.
public struct LagSampling: Sendable {
    let slot: LagSlot
    let groups: [Name]
    let logEnds: [TopicPartition: Int64]
    let completesRound: Bool

    /// - Parameters:
    ///   - logEnds: high watermarks. A group that has an offset in any other partition gets a gap.
    ///   - completesRound: whether all other groups of the coordinator were sampled by earlier steps.
    public init(slot: LagSlot, groups: [Name], logEnds: [TopicPartition: Int64], completesRound: Bool) {
        self.slot = slot
        self.groups = groups
        self.logEnds = logEnds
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
            let topics = Set(group.partitions.filter { $0.committed != nil }.map(\.topic))
            let topicBytes = topics.reduce(0) { $0 + $1.text.utf8.count }
            let lag = topicBytes <= Self.maximumTopicBytes ? group.lag(logEnds: sampling.logEnds) : nil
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

    private func write(_ chunk: LagChunk, of group: Name?, effects: inout Effects<GroupMachine>) {
        effects.separate()
        store.write(.lagChunk(LagChunkKey(group: group, position: chunk.position), chunk), effects: &effects)
    }
}

extension MeasuredGroup {
    /// The sum of the lags in the partitions that have a committed offset; nil if there is none, or the end of one is
    /// not known.
    fileprivate func lag(logEnds: [TopicPartition: Int64]) -> Int64? {
        var total: Int64?
        for partition in partitions where partition.committed != nil {
            guard let end = logEnds[partition.id], let lag = partition.lag(logEnd: end) else { return nil }
            total = (total ?? 0) &+ lag
        }
        return total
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
    /// The partitions whose ends `LagSampling` needs for these groups.
    public func committedPartitions(of groups: [Name]) -> Set<TopicPartition> {
        var partitions: Set<TopicPartition> = []
        for group in groups.compactMap(measure) {
            for partition in group.partitions where partition.committed != nil { partitions.insert(partition.id) }
        }
        return partitions
    }

    /// A group's history in the window that ends with a slot. That of an unknown group has only gaps.
    public func lagHistory(of group: Name, through newest: LagSlot) -> GroupLagHistory {
        let ring = store.lagRings[group] ?? LagRing()
        let series = ring.series(through: newest, rounds: store.lagRings[nil] ?? LagRing())
        return GroupLagHistory(series: series, topics: ring.topics)
    }
}
