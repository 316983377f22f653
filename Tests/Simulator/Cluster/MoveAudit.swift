import MartletBytes
import MartletMetadata
import MartletModelSupport

/// Compares each image of the metadata with the one before, for what a move must never do.
final class MoveAudit {
    /// Whether a client moves partitions as well. It may do that to one without a leader.
    var hasManualMoves = false
    private var previous = ClusterImage.empty

    func check(_ image: ClusterImage) throws {
        defer { previous = image }
        for topic in image.topics.all {
            let earlier = previous.topics[topic.id]?.partitions ?? []
            for (index, (before, after)) in zip(earlier, topic.partitions).enumerated() where before != after {
                guard let problem = problem(from: before, to: after) else { continue }
                throw ModelFailure("moves: \(topic.name)-\(index) \(problem)")
            }
        }
    }

    private func problem(from before: PartitionState, to after: PartitionState) -> String? {
        let original = before.replicas.filter { !before.addingReplicas.contains($0) }
        let removed = original.filter { !after.replicas.contains($0) }
        let lagging = after.replicas.filter { !original.contains($0) && !after.inSyncReplicas.contains($0) }
        if !removed.isEmpty, !lagging.isEmpty { return "has lost \(removed) before \(lagging) got in sync" }
        let leaving = after.removingReplicas.filter { !before.removingReplicas.contains($0) }
        if !hasManualMoves, before.leader == .none, !leaving.isEmpty {
            return "has no leader, and is to lose \(leaving)"
        }
        return nil
    }
}
