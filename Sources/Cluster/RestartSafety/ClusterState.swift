import MartletKafkaMessages

package typealias Obstacle = CheckClusterResponse.Obstacle
package typealias EtcdMemberStatus = CheckClusterResponse.EtcdMemberStatus

/// A cluster, as one of its brokers has just found it.
package struct ClusterState: Sendable {
    package struct Broker: Sendable {
        package enum Status: Sendable {
            /// It is not fenced, and has responded.
            case running
            /// A clean stop has begun.
            case stopping
            /// It is not fenced, and has not responded.
            case silent
            /// It is not fenced, and its machine refuses connections to its port.
            case refusing
            case fenced
        }

        package let id: Int32
        package var status: Status
        /// The hosts of its advertised listeners, in lower case.
        package var hosts: Set<String> = []
        /// Why it cannot use etcd; nil if it can, or has not responded.
        package var etcdProblem: String?
        /// Whether its metadata is newer than that of this state.
        package var hasNewerMetadata = false
        /// Why its next start would fail.
        package var startProblems: [String] = []
        /// A phrase such as "by an operator"; nil unless it is demoted.
        package var demotionReason: String?

        package init(id: Int32, status: Status) {
            self.id = id
            self.status = status
        }
    }

    package struct Partition: Sendable {
        /// nil if the caller may not see the topic.
        package let topic: String?
        package let index: Int32
        /// Without those that a move adds.
        package let replicas: [Int32]
        /// Empty while the partition has no leader.
        package var inSync: [Int32]
        /// How many replicas have to be in sync for a write with acks=all.
        package var minimumInSync = 1
        /// The replicas that a move adds.
        package var adding: [Int32] = []
        /// Those of `replicas` that a move removes.
        package var removing: [Int32] = []

        package init(topic: String?, index: Int32, replicas: [Int32], inSync: [Int32]) {
            self.topic = topic
            self.index = index
            self.replicas = replicas
            self.inSync = inSync
        }
    }

    /// Ordered by id.
    package var brokers: [Broker]
    package var partitions: [Partition]
    /// nil without etcd; empty if its members are unknown.
    package var etcdMembers: [EtcdMemberStatus]?
    /// Whether etcd works, but has not confirmed the metadata of this state.
    package var isMetadataInDoubt = false

    package init(brokers: [Broker], partitions: [Partition], etcdMembers: [EtcdMemberStatus]?) {
        self.brokers = brokers
        self.partitions = partitions
        self.etcdMembers = etcdMembers
    }
}

extension CheckClusterResponse.EtcdMemberStatus {
    package var isWorking: Bool { problem == nil }
}

extension [EtcdMemberStatus] {
    /// How many members etcd needs.
    package var majority: Int { voterCount / 2 + 1 }
    package var workingVoterCount: Int { count { $0.isWorking && !$0.isLearner } }
    package var voterCount: Int { count { !$0.isLearner } }
    package var hasMajority: Bool { workingVoterCount >= majority }
}
