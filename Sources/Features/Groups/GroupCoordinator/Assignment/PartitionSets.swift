import MartletBytes

/// Partitions by topic id. Every topic in it has at least one partition.
typealias PartitionSet = [UUID: Set<Int32>]

/// Partitions by topic id, each with the epoch in which its member got it.
typealias DatedPartitions = [UUID: [Int32: Int32]]

extension [UUID: Set<Int32>] {
    var partitionCount: Int { values.reduce(0) { $0 + $1.count } }

    func contains(topic: UUID, partition: Int32) -> Bool { self[topic]?.contains(partition) ?? false }

    mutating func insert(topic: UUID, partition: Int32) { self[topic, default: []].insert(partition) }

    /// Ordered by topic id and partition.
    var ordered: [(topic: UUID, partitions: [Int32])] {
        sorted { $0.key < $1.key }.map { ($0.key, $0.value.sorted()) }
    }

    func subtracting(_ other: PartitionSet) -> PartitionSet {
        var result = self
        for (topic, partitions) in other { result[topic]?.subtract(partitions) }
        return result.filter { !$0.value.isEmpty }
    }
}

extension [UUID: [Int32: Int32]] {
    var partitionCount: Int { values.reduce(0) { $0 + $1.count } }

    func contains(topic: UUID, partition: Int32) -> Bool { self[topic]?[partition] != nil }

    var withoutEpochs: PartitionSet { mapValues { Set($0.keys) } }

    var each: [TopicIDPartition] {
        flatMap { topic, partitions in partitions.keys.map { TopicIDPartition(topicID: topic, partition: $0) } }
    }

    /// Separates the partitions that are in `kept` from the rest.
    func split(by kept: PartitionSet) -> (kept: DatedPartitions, rest: DatedPartitions) {
        var result: (kept: DatedPartitions, rest: DatedPartitions) = ([:], [:])
        for (topic, partitions) in self {
            let wanted = kept[topic] ?? []
            let inside = partitions.filter { wanted.contains($0.key) }
            if inside.count < partitions.count {
                result.rest[topic] = partitions.filter { !wanted.contains($0.key) }
            }
            if !inside.isEmpty { result.kept[topic] = inside }
        }
        return result
    }
}
