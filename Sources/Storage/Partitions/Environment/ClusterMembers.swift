import MartletBugInjection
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
    private var demoted: Set<NodeID> = []
    /// The racks of the active brokers that have one.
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
        demoted = Set(image.brokers.filter { $0.value.demotion != nil }.keys)
        racks = image.brokers.filter(\.value.isActive).compactMapValues { $0.registration.rack.map { Name($0) } }
        return isRegistered != wasRegistered
    }

    /// Whether a broker may join the in-sync replicas with this registration. A demoted one joins only where too few are left.
    func mayJoin(_ node: NodeID, epoch: BrokerEpoch, inSyncCount: Int, minimumInSyncReplicas: Int) -> Bool {
        guard active[node] == epoch else { return false }
        guard demoted.contains(node) else { return true }
        let floor = Demotion.floor(minimumInSyncReplicas: minimumInSyncReplicas)
        return inSyncCount < floor && !PlantedBug.demotedReplicaStaysOutBelowFloor.isOn
    }

    /// Whether the broker is in this rack, and neither fenced, stopping nor demoted.
    func servesConsumers(_ node: NodeID, in rack: Name) -> Bool { racks[node] == rack && !demoted.contains(node) }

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
