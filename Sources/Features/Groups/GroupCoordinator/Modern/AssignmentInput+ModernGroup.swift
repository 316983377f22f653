import MartletBytes
import MartletCollections
import MartletMetadata

extension AssignmentInput {
    /// Collects the subscriptions and last targets of the members, and the present topics.
    init(group: ModernGroup, image: ClusterImage) {
        var counts: [UUID: Int32] = [:]
        // Most members of a group have the same subscription, whose topics are looked up once.
        var known: [Subscription: Set<UUID>] = [:]
        var last: (subscription: Subscription, topics: Set<UUID>)?
        let members = group.members.values.map { member in
            let subscription = Subscription(topics: member.metadata.topics, pattern: member.metadata.pattern)
            let topics: Set<UUID>
            if let last, last.subscription == subscription {
                topics = last.topics
            } else if let found = known[subscription] {
                topics = found
            } else {
                topics = AssignmentInput.topics(of: member, group: group, image: image, counts: &counts)
                known[subscription] = topics
            }
            last = (subscription, topics)
            return Member(
                id: member.id, instanceID: member.metadata.instanceID, topics: topics,
                last: group.assignment.targets[member.id] ?? [:])
        }
        self.init(members: members, partitionCounts: counts)
    }

    private static func topics(
        of member: ModernMember, group: ModernGroup, image: ClusterImage, counts: inout [UUID: Int32]
    ) -> Set<UUID> {
        var topics: Set<UUID> = []
        for name in group.topics(of: member) {
            guard let topic = image.topics[name.text], !topic.partitions.isEmpty else { continue }
            topics.insert(topic.id)
            counts[topic.id] = Int32(clamping: topic.partitions.count)
        }
        return topics
    }
}

/// Members with equal subscriptions read the same topics.
private struct Subscription: Hashable {
    let topics: Set<Name>
    let pattern: Name?
}
