import MartletBytes
import MartletClientMessages
import MartletKafkaProtocol

/// One member of a group whose coordinator assigns the partitions (KIP-848): no I/O, no clock.
struct ConsumerMembership {
    private(set) var id: String
    /// 0 while it is outside the group.
    private(set) var epoch: Int32 = 0
    /// What the coordinator wants it to read.
    private var target: Set<TopicIDPartition> = []
    private var owned: [TopicIDPartition: TopicPartition] = [:]
    /// What is being given up; nil if nothing is.
    private var releasing: Set<TopicIDPartition>?

    init(id: String) { self.id = id }

    /// False between a loss and `released`.
    var sendsHeartbeats: Bool { epoch > 0 || releasing == nil }

    /// Whether the target has a topic whose name is not known.
    var needsMetadata: Bool { releasing == nil && owned.count < target.count }

    /// What a heartbeat reports as owned. It includes the target, which may be taken up while the heartbeat is on its way.
    var claimed: Set<TopicIDPartition> { target.union(owned.keys).union(releasing ?? []) }

    /// Applies a response without an error.
    mutating func handle(_ response: ConsumerGroupHeartbeatResponse) {
        id = response.memberId ?? id
        epoch = response.memberEpoch
        guard let assignment = response.assignment else { return }
        target = Set(
            assignment.topicPartitions.flatMap { topic in
                topic.partitions.map { TopicIDPartition(topicID: topic.topicId, partition: $0) }
            })
    }

    /// The next step towards the target. Partitions are given up before others are taken.
    mutating func reconcile(topicName: (UUID) -> String?) -> MembershipChange? {
        guard releasing == nil else { return nil }
        let revoked = Set(owned.keys).subtracting(target)
        guard revoked.isEmpty else {
            releasing = revoked
            return .revoked(revoked.compactMap { owned.removeValue(forKey: $0) }.sorted())
        }
        let added = target.subtracting(owned.keys)
        for key in added {
            owned[key] = topicName(key.topicID).map { TopicPartition(topic: $0, partition: key.partition) }
        }
        let named = added.compactMap { owned[$0] }
        return named.isEmpty ? nil : .assigned(named.sorted())
    }

    /// The coordinator has removed the member, or will have.
    mutating func lose() -> MembershipChange? {
        guard epoch > 0 else { return nil }
        epoch = 0
        target = []
        owned = [:]
        releasing = []
        return .lost
    }

    mutating func released() { releasing = nil }
}
