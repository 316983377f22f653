import Admin
import Bytes
import KafkaClientCore

/// A part of a topic, as offsets.
package struct RecordSelection: Equatable, Sendable {
    package let topic: String
    /// Tells the topic from a later one of the same name.
    package let topicID: UUID
    package var ranges: OffsetRanges
    /// Show whether a log was truncated after the ranges were found.
    package var leaderEpochs = LeaderEpochs()
    /// Partitions that are left out, because they have no leader.
    package let unavailable: [Int32]

    package init(topic: String, topicID: UUID, ranges: OffsetRanges, unavailable: [Int32]) {
        (self.topic, self.topicID, self.ranges, self.unavailable) = (topic, topicID, ranges, unavailable)
    }

    /// Takes the epochs of the present leaders, which have just been asked for the ranges.
    package mutating func setLeaderEpochs(from metadata: ClusterMetadata) {
        for partition in ranges.keys { leaderEpochs[partition] = metadata.partition(partition)?.leaderEpoch }
    }

    /// The number of offsets.
    package var count: Int64 { ranges.values.sum { $0.upperBound &- $0.lowerBound } }

    /// Looks up the offsets between two positions, as far as the logs have them now. A range may be empty.
    package static func resolve(
        _ selection: PartitionSelection, from start: StartPosition = .earliest, until end: StartPosition = .latest,
        isolationLevel: IsolationLevel, client: Client, completion: @escaping AdminCompletion<RecordSelection>
    ) {
        func narrow(
            _ ranges: OffsetRanges, at position: StartPosition, isEnd: Bool, then: @escaping (OffsetRanges) -> Void
        ) {
            guard position != (isEnd ? .latest : .earliest) else { return then(ranges) }
            let found = orFail(completion) { (offsets: [TopicPartition: Int64]) in
                var narrowed = ranges
                for (partition, range) in ranges {
                    let offset = min(max(offsets[partition] ?? 0, range.lowerBound), range.upperBound)
                    narrowed[partition] = isEnd ? range.lowerBound..<offset : offset..<range.upperBound
                }
                then(narrowed)
            }
            client.admin.topics.offsets(
                of: ranges.keys, at: position, isolationLevel: isolationLevel, completion: found)
        }
        let found = orFail(completion) { (partitions: [TopicPartition]) in
            let (topic, cluster) = (selection.topic, client.metadata)
            let unavailable = partitions.filter { cluster.leader(of: $0) == nil }.map(\.partition)
            let measured = orFail(completion) { (bounds: OffsetRanges) in
                narrow(bounds, at: start, isEnd: false) {
                    narrow($0, at: end, isEnd: true) {
                        let id = cluster.topics[topic]?.id ?? .zero
                        var resolved = RecordSelection(topic: topic, topicID: id, ranges: $0, unavailable: unavailable)
                        resolved.setLeaderEpochs(from: client.metadata)
                        completion(.success(resolved))
                    }
                }
            }
            client.bounds(
                of: partitions.filter { cluster.leader(of: $0) != nil }, isolationLevel: isolationLevel,
                completion: measured)
        }
        client.admin.topics.find(selection, completion: found)
    }
}
