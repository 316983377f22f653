public import MartletBytes

/// What the metadata says about a partition, as it concerns the broker that has one of the replicas.
public struct ReplicaAssignment: Sendable, Equatable {
    public var role: ReplicaRole
    public var leaderEpoch: LeaderEpoch
    /// Rises with each change of the partition's state.
    public var partitionEpoch: Int32
    /// All replicas, this one included.
    public var replicas: [NodeID]
    public var inSyncReplicas: [NodeID]
    /// Replicas that a reassignment adds. Until it is complete the topic cannot demand them.
    public var addingReplicas: [NodeID]
    /// Replicas that are not in sync, and may still be elected (KIP-966).
    public var eligibleLeaderReplicas: [NodeID]

    public init(
        role: ReplicaRole, leaderEpoch: LeaderEpoch, partitionEpoch: Int32 = 0, replicas: [NodeID] = [],
        inSyncReplicas: [NodeID] = [], addingReplicas: [NodeID] = [], eligibleLeaderReplicas: [NodeID] = []
    ) {
        self.role = role
        self.leaderEpoch = leaderEpoch
        self.partitionEpoch = partitionEpoch
        self.replicas = replicas
        self.inSyncReplicas = inSyncReplicas
        self.addingReplicas = addingReplicas
        self.eligibleLeaderReplicas = eligibleLeaderReplicas
    }
}

/// A replica's role. Only a leader accepts batches from producers, and only a follower those from a leader.
public enum ReplicaRole: Sendable, Equatable {
    /// The partition has no leader, or the broker is not registered or is fenced.
    case none
    case leader
    case follower(of: NodeID)
}

/// What a newer assignment changes.
public enum RoleChange: Sendable {
    /// At most the other replicas.
    case none
    /// The leader epoch; the role stays the same.
    case epoch
    case role
}

/// A new set of in-sync replicas, which the leader wants the metadata to have.
public struct InSyncProposal: Sendable, Equatable {
    public let topicID: UUID
    public let partition: Int32
    public let leaderEpoch: LeaderEpoch
    /// The epoch of the state that the proposal changes.
    public let partitionEpoch: Int32
    /// With the epoch of each broker's registration; unknown for the leader itself.
    public let inSyncReplicas: [(node: NodeID, epoch: BrokerEpoch)]

    public static func == (left: InSyncProposal, right: InSyncProposal) -> Bool {
        left.topicID == right.topicID && left.partition == right.partition && left.leaderEpoch == right.leaderEpoch
            && left.partitionEpoch == right.partitionEpoch
            && left.inSyncReplicas.elementsEqual(right.inSyncReplicas, by: ==)
    }
}
