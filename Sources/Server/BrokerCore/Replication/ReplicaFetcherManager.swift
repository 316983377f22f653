import Bytes
import KafkaConnections
import MartletConfiguration
import Metadata
import Partitions
import Runtime

/// The partitions of one shard that other brokers lead: each is replicated by the fetcher of its leader.
final class ReplicaFetcherManager {
    private let environment: ReplicaFetcher.Environment
    private let listeners: InterBrokerListeners
    private var image = ClusterImage.empty
    /// Every replica that has been a follower, until it is closed.
    private var replicas: [PartitionKey: FollowedReplica] = [:]
    private(set) var fetchers: [NodeID: ReplicaFetcher] = [:]
    private var hasEnded = false
    let repairs: RepairManager

    init(_ environment: ReplicaFetcher.Environment, _ listeners: InterBrokerListeners) {
        self.environment = environment
        self.listeners = listeners
        repairs = RepairManager(environment.loop, node: environment.node, listeners)
    }

    /// For a broker's shard.
    convenience init(loop: EventLoop, context: BrokerContext) {
        let settings = context.configuration.replication
        var plan = FetchPlan.Settings()
        plan.maximumWait = .milliseconds(settings.fetchWait)
        plan.minimumBytes = Int32(clamping: settings.fetchMinimumBytes)
        plan.partitionMaximumBytes = Int32(clamping: settings.fetchMaximumBytes)
        plan.responseMaximumBytes = Int32(clamping: settings.fetchResponseMaximumBytes)
        plan.maximumBackoff = max(.milliseconds(settings.fetchBackoff), FetchPlan.firstBackoff)
        self.init(
            ReplicaFetcher.Environment(
                loop: SocketClientLoop(loop, context), node: context.nodeID, plan: plan,
                requestTimeout: .milliseconds(settings.requestTimeout)),
            InterBrokerListeners(context.configuration))
    }

    // MARK: Partitions

    /// Another broker leads the partition from now on, or goes on to lead it in a newer epoch. `NodeID.none` where there is no leader.
    func becameFollower(_ partition: any FollowedPartition, of leader: NodeID) {
        guard leader != .none else { return leave(partition) }
        let replica = replica(of: partition)
        let fetcher = fetchers[leader] ?? begin(leader)
        if let former = replica.fetcher, former !== fetcher { remove(replica, from: former) }
        fetcher.add(replica)
    }

    func becameLeader(_ partition: any FollowedPartition) { leave(partition) }

    /// The leader has to know where the logs of its followers start, because it sends consumers to them.
    func logStartMoved(_ partition: any FollowedPartition) {
        guard let replica = replicas[partition.key], replica.partition.identity == partition.identity else { return }
        replica.fetcher?.plan.logStartMoved(replica.key)
    }

    func closed(_ partition: any FollowedPartition) {
        leave(partition)
        if replicas[partition.key]?.partition.identity == partition.identity { replicas[partition.key] = nil }
    }

    private func leave(_ partition: any FollowedPartition) {
        guard let replica = replicas[partition.key], replica.partition.identity == partition.identity else { return }
        if let fetcher = replica.fetcher { remove(replica, from: fetcher) }
    }

    /// The same replica as before, as its log may still be changing on behalf of an earlier leader.
    private func replica(of partition: any FollowedPartition) -> FollowedReplica {
        if let known = replicas[partition.key], known.partition.identity == partition.identity { return known }
        let replica = FollowedReplica(partition)
        if let other = replicas.updateValue(replica, forKey: replica.key), let fetcher = other.fetcher {
            remove(other, from: fetcher)
        }
        return replica
    }

    // MARK: Fetchers

    private func begin(_ leader: NodeID) -> ReplicaFetcher {
        let fetcher = ReplicaFetcher(leader, environment)
        fetchers[leader] = fetcher
        connect(fetcher)
        return fetcher
    }

    private func remove(_ replica: FollowedReplica, from fetcher: ReplicaFetcher) {
        fetcher.remove(replica)
        guard fetcher.isEmpty else { return }
        fetcher.shut()
        fetchers[fetcher.leader] = nil
    }

    /// Updates the brokers' addresses and epochs. Call it before the partitions take their roles from the image.
    func update(_ image: ClusterImage) {
        self.image = image
        for fetcher in fetchers.values { connect(fetcher) }
    }

    /// Closes all connections permanently: the broker stops.
    func end() {
        hasEnded = true
        repairs.end()
        for fetcher in fetchers.values { fetcher.connect(to: nil) }
    }

    private func connect(_ fetcher: ReplicaFetcher) {
        guard !hasEnded else { return }
        let ownEpoch = image.brokers[environment.node]?.epoch ?? .unknown
        guard let broker = image.brokers[fetcher.leader], !broker.isFenced, let address = listeners.address(of: broker)
        else { return fetcher.connect(to: nil) }
        fetcher.connect(to: .init(address: address, epoch: broker.epoch, ownEpoch: ownEpoch))
    }
}

extension PartitionFollower: FollowedPartition {
    var identity: ObjectIdentifier { ObjectIdentifier(hosted) }
    var id: TopicPartition { hosted.id }
    var topicID: UUID { hosted.topicID }

    func end(ofLeaderEpoch epoch: LeaderEpoch) -> (epoch: LeaderEpoch, endOffset: Int64)? {
        hosted.end(ofLeaderEpoch: epoch)
    }
}
