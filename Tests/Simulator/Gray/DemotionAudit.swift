import MartletBytes
import MartletMetadata
import MartletModelSupport

/// Checks each change of the metadata against what a demotion may do.
struct DemotionAudit {
    /// How often the in-sync replicas of a partition may change in one life. Two faults, each of which takes two replicas
    /// out and brings them back one by one, need this many.
    private static let maximumChanges = 8

    /// The brokers that may be demoted.
    var suspects: Set<NodeID> = []
    /// A broker whose fault lasts, so that its demotion must not end.
    var sickBroker: NodeID?
    private(set) var image: ClusterImage?
    private var changeCounts: [TopicPartition: Int] = [:]
    /// `min.insync.replicas` of the topics in which it is not 2.
    private let minimums: [String: Int]

    init(minimums: [String: Int]) { self.minimums = minimums }

    var demoted: BrokerImage? { image?.brokers.values.first { $0.demotion != nil } }

    mutating func beginLife() {
        suspects = []
        changeCounts = [:]
    }

    mutating func check(_ next: ClusterImage) throws {
        let previous = image ?? next
        image = next
        try checkBrokers(from: previous, to: next)
        for topic in next.topics.all {
            guard let earlier = previous.topics[topic.name]?.partitions else { continue }
            for (index, (before, after)) in zip(earlier, topic.partitions).enumerated() {
                let partition = TopicPartition(topic: topic.name, partition: Int32(index))
                try countChange(of: partition, from: before, to: after)
                guard let demoted, demoted.isActive else { continue }
                try checkLeader(of: partition, after, demoted: demoted.id, in: next)
                // Later on, lag or a disk's timeout may take the replica out.
                if previous.brokers[demoted.id]?.demotion == nil {
                    try checkRemoval(of: demoted.id, from: partition, before: before, after: after)
                }
            }
        }
    }

    /// A partition whose active replicas would allow more in-sync replicas, and that is below its floor; nil if there is none.
    func partitionBelowFloor() -> String? {
        guard let image else { return nil }
        for topic in image.topics.all {
            for (index, state) in topic.partitions.enumerated() {
                let possible = min(floor(of: topic.name), state.replicas.count(where: image.isActive))
                guard state.inSyncReplicas.count(where: image.isActive) < possible else { continue }
                return "\(topic.name)-\(index) has \(state.inSyncReplicas) of \(state.replicas) in sync"
            }
        }
        return nil
    }

    private func floor(of topic: String) -> Int { max(2, minimums[topic] ?? 2) }

    private func checkBrokers(from previous: ClusterImage, to next: ClusterImage) throws {
        let all = next.brokers.values.filter { $0.demotion != nil }.map(\.id).sorted()
        guard all.count <= 1 else { throw ModelFailure("demotion: the brokers \(all) are demoted at once") }
        if let demoted, let demotion = demoted.demotion, !suspects.contains(demoted.id) {
            throw ModelFailure("harm: broker \(demoted.id) is demoted \(demotion.reason)")
        }
        if let sickBroker, previous.brokers[sickBroker]?.demotion != nil, demoted?.id != sickBroker {
            throw ModelFailure("demotion: that of broker \(sickBroker) ends while its fault lasts")
        }
    }

    private mutating func countChange(
        of partition: TopicPartition, from before: PartitionState, to after: PartitionState
    ) throws {
        guard Set(before.inSyncReplicas) != Set(after.inSyncReplicas) else { return }
        let count = changeCounts[partition, default: 0] + 1
        changeCounts[partition] = count
        if count > Self.maximumChanges {
            throw ModelFailure("flapping: the in-sync replicas of \(partition) have changed \(count) times")
        }
    }

    private func checkLeader(
        of partition: TopicPartition, _ state: PartitionState, demoted: NodeID, in image: ClusterImage
    ) throws {
        guard state.leader == demoted, state.inSyncReplicas.count(where: image.isActive) > 1 else { return }
        throw ModelFailure("demotion: broker \(demoted) leads \(partition), with \(state.inSyncReplicas) in sync")
    }

    private func checkRemoval(
        of demoted: NodeID, from partition: TopicPartition, before: PartitionState, after: PartitionState
    ) throws {
        let isRemoved = before.inSyncReplicas.contains(demoted) && !after.inSyncReplicas.contains(demoted)
        guard isRemoved, after.inSyncReplicas.count < floor(of: partition.topic) else { return }
        throw ModelFailure("floor: the demotion of broker \(demoted) leaves \(partition) with \(after.inSyncReplicas)")
    }
}
