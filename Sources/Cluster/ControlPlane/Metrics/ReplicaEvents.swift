import MartletBytes
import MartletMetadata

/// Counts what has happened to replicas since this broker was started.
struct ReplicaEvents: Sendable, Equatable {
    /// Partitions that this broker leads, and that lost a replica in sync.
    private(set) var shrinks = 0
    /// Partitions that this broker leads, and that got a replica in sync.
    private(set) var expansions = 0
    /// Elections of leaders that may lack acknowledged records, in the whole cluster.
    private(set) var uncleanElections = 0

    mutating func apply(_ delta: ClusterDelta, nodeID: NodeID) {
        for id in delta.changedTopics {
            guard let old = delta.base.topics[id], let new = delta.image.topics[id] else { continue }
            for (before, after) in zip(old.partitions, new.partitions) { apply(from: before, to: after, nodeID) }
        }
    }

    private mutating func apply(from before: PartitionState, to after: PartitionState, _ nodeID: NodeID) {
        if after.leader == nodeID {
            if before.inSyncReplicas.contains(where: { !after.inSyncReplicas.contains($0) }) { shrinks += 1 }
            if after.inSyncReplicas.contains(where: { !before.inSyncReplicas.contains($0) }) { expansions += 1 }
        }
        if after.isElectedUncleanly(after: before) { uncleanElections += 1 }
    }
}
