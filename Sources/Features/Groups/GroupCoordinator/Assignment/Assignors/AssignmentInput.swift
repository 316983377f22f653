import MartletBytes
import MartletCollections

/// The input of an assignor, which is a pure function: it returns a target for each member id. Each partition of a
/// subscribed topic is in exactly one target.
struct AssignmentInput {
    struct Member {
        var id: Name
        var instanceID: Name?
        /// The subscribed topics that exist.
        var topics: Set<UUID>
        /// The member's last target.
        var last: PartitionSet
    }

    /// Ordered by id.
    var members: [Member]
    /// The number of partitions of each subscribed topic.
    var partitionCounts: [UUID: Int32]

    init(members: [Member], partitionCounts: [UUID: Int32]) {
        self.members = members.sorted { $0.id < $1.id }
        self.partitionCounts = partitionCounts
    }

    /// Whether all members subscribe to the same topics.
    var isHomogeneous: Bool { members.allSatisfy { $0.topics == members.first?.topics } }

    var orderedTopics: [UUID] { partitionCounts.keys.sorted() }

    /// The partitions of its last target that each member keeps, by the member's index: they exist, the member still
    /// subscribes to their topic, and no earlier member keeps them.
    func kept() -> [[TopicIDPartition]] {
        var taken: Set<TopicIDPartition> = []
        return members.map { member in
            var kept: [TopicIDPartition] = []
            for (topic, partitions) in member.last.ordered where member.topics.contains(topic) {
                let count = partitionCounts[topic] ?? 0
                for partition in partitions where partition >= 0 && partition < count {
                    let key = TopicIDPartition(topicID: topic, partition: partition)
                    let isFree = taken.insert(key).inserted
                    if isFree { kept.append(key) }
                }
            }
            return kept
        }
    }

    /// Makes the targets from the partitions of each member, by the member's index.
    func targets(_ given: [[TopicIDPartition]]) -> [Name: PartitionSet] {
        var targets: [Name: PartitionSet] = [:]
        for (member, partitions) in zip(members, given) {
            var target: PartitionSet = [:]
            for key in partitions { target.insert(topic: key.topicID, partition: key.partition) }
            targets[member.id] = target
        }
        return targets
    }
}
