import MartletBytes
import MartletMetadata
import MartletReplication

/// The brokers of the cluster, as far as the roles of partitions depend on them.
struct ClusterMembers {
    private let node: NodeID
    private let incarnationID: UUID
    /// Whether the metadata has the registration of this run of the broker. Before that the broker leads and follows
    /// nothing.
    private(set) var isRegistered = false
    /// The registrations of brokers that are neither fenced nor stopping.
    private var active: [NodeID: BrokerEpoch] = [:]
    /// Their racks, for those that have one.
    private var racks: [NodeID: Name] = [:]

    init(node: NodeID, incarnationID: UUID) {
        self.node = node
        self.incarnationID = incarnationID
    }

    /// - Returns: whether the roles of this broker's partitions may have changed.
    mutating func update(_ image: ClusterImage) -> Bool {
        let wasRegistered = isRegistered
        isRegistered = image.brokers[node]?.registration.incarnationId == incarnationID
        active = image.brokers.filter(\.value.isActive).mapValues(\.epoch)
        racks = image.brokers.filter(\.value.isActive).compactMapValues { $0.registration.rack.map { Name($0) } }
        return isRegistered != wasRegistered
    }

    /// Whether the broker may join in-sync replicas with this registration.
    func isActive(_ node: NodeID, _ epoch: BrokerEpoch) -> Bool { active[node] == epoch }

    /// Whether the broker is in this rack, and neither fenced nor stopping.
    func isActive(_ node: NodeID, in rack: Name) -> Bool { racks[node] == rack }

    /// What a partition's state means for the replica on this broker.
    func assignment(_ state: PartitionState) -> ReplicaAssignment {
        let role: ReplicaRole
        if !isRegistered || state.leader == .none {
            role = .none
        } else {
            role = state.leader == node ? .leader : .follower(of: state.leader)
        }
        return ReplicaAssignment(
            role: role, leaderEpoch: state.leaderEpoch, partitionEpoch: state.partitionEpoch, replicas: state.replicas,
            inSyncReplicas: state.inSyncReplicas, addingReplicas: state.addingReplicas,
            eligibleLeaderReplicas: state.eligibleLeaderReplicas)
    }
}
