import MartletBytes
import MartletMetadata

/// What the metadata does not say: since when brokers are fenced, and when partitions have moved.
///
/// Times are milliseconds of this broker's monotonic clock.
struct ClusterHistory: Sendable {
    /// When this broker began to watch.
    let startTime: Int64
    private var fencedSince: [NodeID: Int64] = [:]
    private var movedAt: [TopicIDPartition: Int64] = [:]

    init(now: Int64) { startTime = now }

    mutating func observeBrokers(of image: ClusterImage, now: Int64) {
        let fenced = image.brokers.values.filter(\.isFenced)
        fencedSince = Dictionary(uniqueKeysWithValues: fenced.map { ($0.id, fencedSince[$0.id] ?? now) })
    }

    /// Notes the partitions whose replicas have changed, whoever has changed them.
    mutating func observeMoves(in delta: ClusterDelta, now: Int64) {
        for id in delta.changedTopics {
            guard let before = delta.base.topics[id], let after = delta.image.topics[id] else { continue }
            for (index, states) in zip(before.partitions, after.partitions).enumerated()
            where states.0.replicas != states.1.replicas {
                movedAt[TopicIDPartition(topicID: id, partition: Int32(index))] = now
            }
        }
    }

    mutating func forgetMoves(before time: Int64) { movedAt = movedAt.filter { $0.value >= time } }

    /// Milliseconds; nil if the broker is not fenced.
    func timeFenced(_ broker: NodeID, now: Int64) -> Int64? { fencedSince[broker].map { now - $0 } }

    func hasMoved(_ partition: TopicIDPartition) -> Bool { movedAt[partition] != nil }
}
