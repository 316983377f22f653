import MartletAdminCore
import MartletBytes
import MartletKafkaClientCore
import MartletKafkaConnections
import MartletKafkaMessages
import MartletKafkaProtocol
import MartletMetadata
import MartletRuntime

/// The facts about a running cluster, as seen by a client.
package struct ClusterFacts: Sendable {
    /// A broker, as reached at its advertised address.
    struct Node: Sendable {
        static let demotionSetting = "martlet.demotion.enable"

        let id: Int32
        let endpoint: BrokerAddress
        /// Why the broker could not be reached at that address.
        var failure: ClientError?
        /// The ID of the cluster that the broker belongs to.
        var clusterId: String?
        /// Whether the broker that responds at the address is this one; nil if unknown.
        var isItself: Bool?
        var features: [ClusterFeature] = []
        var directories: [DescribedLogDirectory] = []
        var directoryFailure: ClientError?
        /// The broker's values of the settings that were requested, by name; empty if they are not known.
        var settings: [String: String] = [:]
        var etcdProblems: [EtcdProblem] = []
        /// Its measurements, and the symptoms that it sees in other brokers.
        var health: DescribeQuorumResponse.BrokerHealth?
        /// Its certificates and its overruled settings.
        var setup: DescribeQuorumResponse.BrokerSetup?
        /// Whether the examination has ended early, because the broker is sick.
        var isIncomplete = false
        var scrubber: ScrubberStatus?
        /// nil if a broker of Martlet was asked for them in vain.
        var refusedWrites: [DescribeUsageResponse.RefusedWrites]? = []
        var refusedConnections: [DescribeUsageResponse.RefusedConnections] = []
        /// The number of partitions with a replica on this broker.
        var replicaCount = 0

        var hidesDirectories: Bool { directoryFailure?.code == .broker(.clusterAuthorizationFailed) }

        /// The number of replicas whose logs are not open: the broker did not list them. 0 if the list is unknown.
        var closedLogs: Int {
            guard !directories.isEmpty, directories.allSatisfy({ $0.error == nil }) else { return 0 }
            return max(replicaCount - directories.reduce(0) { $0 + $1.partitionCount - $1.arrivingCount }, 0)
        }
    }

    struct DemotedBroker: Sendable {
        let id: Int32
        let demotion: BrokerDemotion
        let roles: RemainingRoles
    }

    /// The difference between a broker's clock and that of this machine.
    struct Skew: Sendable, Equatable {
        let controller: Int32
        /// How many milliseconds the broker's clock is ahead.
        let ahead: Int64
        /// The possible error of `ahead` in milliseconds.
        let uncertainty: Int64
    }

    /// The partitions with problems. Each is only in the list of its worst one.
    struct Partitions: Sendable, Equatable {
        var count = 0
        /// The highest replication factor.
        var mostReplicas = 0
        var withoutLeader: [String] = []
        /// The brokers that partitions without a leader wait for, where that is known.
        var awaited: [TopicPartition: [Int32]] = [:]
        /// Partitions with fewer replicas in sync than min.insync.replicas.
        var belowMinimum: [String] = []
        /// Partitions with replicas that are not in sync, other than those of demoted brokers.
        var behind: [String] = []
        /// Whether a replica is on a broker that does not run.
        var lacksBrokers = false
        /// Topics with a single replica, in a cluster of several brokers.
        var single: [String] = []
        /// Topics with several replicas, all of which must be in sync for a producer with acks=all.
        var strict: [String] = []
    }

    /// A share group whose dead letters cannot be written.
    struct BlockedQueue: Sendable {
        let group: String
        /// The records that wait for their letters.
        let pendingCount: Int64
        /// The reason in the first partition that has one.
        let problem: String
    }

    /// A share group with an order or with delays, whose records wait for a person.
    struct StalledQueue: Sendable {
        let group: String
        /// The partitions that deliver no new records, with the reason of each.
        var problems: [String] = []
        /// The dead records that block their keys, like `jobs-0@17`.
        var blockingRecords: [String] = []
    }

    let bootstrap: [BrokerAddress]
    /// Why the cluster could not be reached.
    package var failure: ClientError?
    var id: String?
    var nodes: [Node] = []
    var observesAcls = false
    var acls: [AclBinding] = []
    /// Brokers that the cluster takes for dead.
    var fenced: [RegisteredBroker] = []
    /// Those of them that have no replicas, as far as this user may describe the topics.
    var fencedWithoutReplicas: Set<Int32> = []
    var demoted: [DemotedBroker] = []
    var partitions = Partitions()
    var blockedQueues: [BlockedQueue] = []
    var stalledQueues: [StalledQueue] = []
    var stuckGroups = StuckGroups()
    var queueRetentions: [QueueRetention] = []
    /// nil for brokers that are not Martlet's, or a user who may not describe the cluster.
    var backup: ManageBackupResponse?
    /// nil in the same cases.
    var balancer: DescribeBalancerResponse?
    /// The members of etcd, and the unsafe topics; nil in the same cases.
    var check: CheckClusterResponse?
    /// Why a broker that could make that check has not.
    var checkFailure: ClientError?
    /// When the examination began.
    var time = WallTime(timestamp: 0)
    var electionDoubts: [DescribeElectionsResponse.ElectionDoubt] = []
    var skew: Skew?

    /// A broker that was fenced a moment ago is still listed for clients.
    var runningNodes: [Node] { nodes.filter { node in !fenced.contains { $0.id == node.id } } }

    func isDemotedAutomatically(_ id: Int32) -> Bool { demoted.contains { $0.id == id && $0.demotion.isAutomatic } }
}

extension ClusterFacts.DemotedBroker {
    /// Returns nil for a broker that is not demoted.
    init?(_ broker: RegisteredBroker, in cluster: ClusterMetadata) {
        guard let demotion = broker.demotion else { return nil }
        self.init(id: broker.id, demotion: demotion, roles: RemainingRoles(of: broker.id, in: cluster))
    }
}

extension ClusterFacts.Partitions {
    /// - Parameters:
    ///   - minimums: min.insync.replicas by topic. Other topics are not checked for it.
    ///   - moving: the moves under way. A replica that one of them adds is not expected to be in sync.
    ///   - demoted: the brokers whose replicas are not expected to be in sync either.
    init(
        _ cluster: ClusterMetadata, minimums: [String: Int], moving: [TopicPartition: OngoingReassignment],
        demoted: Set<Int32>
    ) {
        for topic in cluster.topics.values.sorted(by: { $0.name < $1.name }) {
            for partition in topic.partitions {
                count += 1
                var name: String { "\(topic.name)-\(partition.index)" }
                let adding = moving[TopicPartition(topic: topic.name, partition: partition.index)]?.adding ?? []
                let replicaCount = partition.replicas.count - adding.count
                mostReplicas = max(mostReplicas, replicaCount)
                let outOfSync = partition.replicas.filter { !partition.inSyncReplicas.contains($0) }
                if partition.replicas.contains(where: { cluster.brokers[$0] == nil }) { lacksBrokers = true }
                if partition.leader == nil {
                    withoutLeader.append(name)
                } else if let minimum = minimums[topic.name],
                    partition.inSyncReplicas.count < min(partition.minimumInSync(ofTopic: minimum), replicaCount)
                {
                    belowMinimum.append(name)
                } else if outOfSync.contains(where: { !adding.contains($0) && !demoted.contains($0) }) {
                    behind.append(name)
                }
            }
            guard let replicas = topic.partitions.lazy.map({ $0.replicas.count }).min() else { continue }
            if replicas == 1, cluster.brokers.count > 1 { single.append(topic.name) }
            if !topic.isInternal, replicas > 1, let minimum = minimums[topic.name], minimum >= replicas {
                strict.append(topic.name)
            }
        }
    }
}

extension ClusterFacts.StalledQueue {
    init(group: String, _ shares: [TopicPartition: ShareProgress]) {
        self.group = group
        for (partition, progress) in shares.sorted(by: { $0.key < $1.key }) {
            if let problem = progress.details?.deliveryProblem { problems.append("\(partition): \(problem)") }
            for blocked in progress.details?.deferral?.blockedKeys ?? [] where blocked.reason == .dead {
                blockingRecords.append("\(partition)@\(blocked.offset)")
            }
        }
    }
}
