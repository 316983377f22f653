public import MartletBytes
import MartletRuntime

/// The log directory in which a replica is to be created that this broker does not have yet.
public enum PreferredDirectory {
    /// Holds until the replica is assigned, its topic is deleted, or the broker stops. Does nothing for a partition
    /// that does not exist, or that the broker has.
    public static func set(_ directory: DirectoryIndex, for id: TopicPartition, on host: PartitionHost) {
        guard let entry = host.topics[id.topic], let route = entry.route(id.partition) else { return }
        let key = TopicIDPartition(topicID: entry.id, partition: id.partition)
        host.peers.send(route.shard) { owner in
            guard owner.topics[key.topicID] != nil, owner.roster[key]?.isDeleted ?? true else { return }
            owner.roster.preferredDirectories[key] = directory
        }
    }
}
