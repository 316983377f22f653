import MartletBytes
import MartletClocks
import MartletMetadata

/// What the metadata does not say: since when brokers are fenced, and when partitions have moved.
struct ClusterHistory: Sendable {
    /// When this broker began to watch.
    let startTime: MonotonicTime
    private var fencedSince: [NodeID: MonotonicTime] = [:]
    private var movedAt: [TopicIDPartition: MonotonicTime] = [:]

    init(now: MonotonicTime) { startTime = now }

    mutating func observeBrokers(of image: ClusterImage, now: MonotonicTime) {
        let fenced = image.brokers.values.filter(\.isFenced)
        fencedSince = Dictionary(uniqueKeysWithValues: fenced.map { ($0.id, fencedSince[$0.id] ?? now) })
    }

    /// Notes the partitions whose replicas have changed, whoever has changed them.
    mutating func observeMoves(in delta: ClusterDelta, now: MonotonicTime) {
        for id in delta.changedTopics {
            guard let before = delta.base.topics[id], let after = delta.image.topics[id] else { continue }
            for (index, states) in zip(before.partitions, after.partitions).enumerated()
            where states.0.replicas != states.1.replicas {
                movedAt[TopicIDPartition(topicID: id, partition: Int32(index))] = now
            }
        }
    }

    mutating func forgetMoves(before time: MonotonicTime) { movedAt = movedAt.filter { $0.value >= time } }

    /// Returns nil if the broker is not fenced.
    func timeFenced(_ broker: NodeID, now: MonotonicTime) -> Interval? { fencedSince[broker].map { now - $0 } }

    func hasMoved(_ partition: TopicIDPartition) -> Bool { movedAt[partition] != nil }
}
