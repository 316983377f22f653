import MartletBytes
import MartletLogStorage
import MartletMetadata
import MartletModelSupport
import MartletReplication

/// Checks that every replica which the metadata would let lead has synced all records that any replica has committed. Unlike
/// `ReplicaAudit` it allows logs that do not start at 0, have gaps, or belong to a topic that was made anew.
/// It leaves out the one topic that allows unclean elections.
struct DurabilityAudit: Sendable {
    /// The replicas of one broker that were damaged on purpose, which the metadata cannot know.
    struct Excuse {
        let node: NodeID
        /// Files or directories. One that belongs to no partition stands for all of them.
        let damagedPaths: [String]

        func covers(_ partition: TopicPartition, on node: NodeID) -> Bool {
            guard node == self.node else { return false }
            return damagedPaths.contains { path in
                let name = path.split(separator: "/").dropFirst().first ?? ""
                return name == "\(partition)" || !ClusterMember.isPartitionDirectory(String(name))
            }
        }
    }

    var excuse: Excuse?
    private var committed: [TopicIDPartition: Int64] = [:]
    private var synced: [TopicIDPartition: [NodeID: Int64]] = [:]
    /// Whether `check` may find something new.
    var hasChanges = false

    mutating func observe(_ replica: Partition) {
        let key = TopicIDPartition(topicID: replica.topicID, partition: replica.id.partition)
        let before = synced[key, default: [:]].updateValue(replica.log.durableOffset, forKey: replica.node)
        if before ?? 0 > replica.log.durableOffset { hasChanges = true }
        // An empty log has its high watermark wherever it was told to begin.
        guard replica.highWatermark > max(replica.log.logStartOffset, committed[key] ?? 0) else { return }
        committed[key] = replica.highWatermark
        hasChanges = true
    }

    mutating func check(_ image: ClusterImage) throws {
        hasChanges = false
        for topic in image.topics.all where topic.name != SharePositionWorkload.topic {
            for (index, state) in topic.partitions.enumerated() {
                let key = TopicIDPartition(topicID: topic.id, partition: Int32(index))
                for node in state.inSyncReplicas + state.eligibleLeaderReplicas {
                    let (has, needed) = (synced[key]?[node] ?? 0, committed[key] ?? 0)
                    guard has < needed else { continue }
                    let partition = TopicPartition(topic: topic.name, partition: Int32(index))
                    if excuse?.covers(partition, on: node) == true { continue }
                    throw ModelFailure(
                        "audit: \(topic.name)-\(index) is committed up to \(needed); broker \(node) may lead, and has synced \(has)"
                    )
                }
            }
        }
    }
}
