import MartletAdminCore
import MartletKafkaClientCore

/// A state of partitions that `kafka-topics --describe` can select. The raw value is the name of its option.
enum PartitionFilter: String, CaseIterable {
    case underReplicated = "under-replicated-partitions"
    case underMinimum = "under-min-isr-partitions"
    case atMinimum = "at-min-isr-partitions"
    case unavailable = "unavailable-partitions"

    var help: String {
        switch self {
        case .underReplicated: "Describe the partitions with a replica that is not in sync."
        case .underMinimum: "Describe the partitions with fewer replicas in sync than min.insync.replicas."
        case .atMinimum: "Describe the partitions with exactly min.insync.replicas in sync."
        case .unavailable: "Describe the partitions without a leader."
        }
    }

    /// - Parameter minimumInSync: the topic's `min.insync.replicas`.
    func selects(_ partition: ClusterMetadata.Partition, reassignment: OngoingReassignment?, minimumInSync: Int) -> Bool
    {
        let inSync = partition.inSyncReplicas.count
        let minimum = partition.minimumInSync(ofTopic: minimumInSync)
        switch self {
        case .underReplicated:
            // Kafka's tool compares counts, so a new replica that is in sync hides an old one that is not.
            let excused = partition.inSyncReplicas + (reassignment?.adding ?? [])
            return !partition.replicas.allSatisfy(excused.contains)
        case .underMinimum: return partition.leader == nil || inSync < minimum
        case .atMinimum: return inSync == minimum
        case .unavailable: return partition.leader == nil
        }
    }
}

extension ClusterMetadata.Partition {
    /// The replicas that a reassignment is adding do not count (KIP-352).
    func replicationFactor(during reassignment: OngoingReassignment?) -> Int {
        reassignment.map { $0.replicas.count - $0.adding.count } ?? replicas.count
    }
}
