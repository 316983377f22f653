import MartletBytes
import MartletConfiguration
import MartletKafkaConnections
import MartletMetadata
import MartletPartitions
import MartletRuntime

/// The partitions of one shard that other brokers lead: each is replicated by the fetcher of its leader.
final class ReplicaFetcherManager {
    private let environment: ReplicaFetcher.Environment
    private let listeners: InterBrokerListeners
    private var image = ClusterImage.empty
    /// Every replica that has been a follower, until it is closed.
    private var replicas: [TopicIDPartition: FollowedReplica] = [:]
    private(set) var fetchers: [NodeID: ReplicaFetcher] = [:]
    private var hasEnded = false
    let repairs: RepairManager

    init(_ environment: ReplicaFetcher.Environment, listeners: InterBrokerListeners) {
        self.environment = environment
        self.listeners = listeners
        repairs = RepairManager(
            environment.loop, cluster: environment.cluster, node: environment.node, listeners: listeners)
    }

    /// Creates the manager of a shard, with the broker's settings.
    convenience init(loop: EventLoop, context: BrokerContext) {
        let settings = context.configuration.replication
        var plan = FetchPlan.Settings()
        plan.maximumWait = .milliseconds(settings.fetchWait)
        plan.minimumBytes = Int32(clamping: settings.fetchMinimumBytes)
        plan.partitionMaximumBytes = Int32(clamping: settings.fetchMaximumBytes)
        plan.responseMaximumBytes = Int32(clamping: settings.fetchResponseMaximumBytes)
        plan.maximumBackoff = max(.milliseconds(settings.fetchBackoff), FetchPlan.firstBackoff)
        let environment = ReplicaFetcher.Environment(
            loop: SocketClientLoop(loop, context: context), cluster: context.identity, node: context.nodeID, plan: plan,
            requestTimeout: .milliseconds(settings.requestTimeout))
        self.init(environment, listeners: InterBrokerListeners(context.configuration))
    }

    // MARK: Partitions

    /// Hands a partition to the fetcher of its leader, which may be the same one in a newer epoch.
    ///
    /// - Parameter leader: `NodeID.none` if there is no leader.
    func becameFollower(_ partition: any FollowedPartition, of leader: NodeID) {
        guard leader != .none else {
            stopFetching(partition)
            return
        }
        // A known replica is kept, as its log may still be changing on behalf of an earlier leader.
        let replica = knownReplica(of: partition) ?? addReplica(of: partition)
        let fetcher = fetchers[leader] ?? addFetcher(for: leader)
        if let former = replica.fetcher, former !== fetcher { remove(replica, from: former) }
        fetcher.add(replica)
    }

    func becameLeader(_ partition: any FollowedPartition) { stopFetching(partition) }

    /// Has the next request report the log's new start. The leader sends consumers only to followers that have their
    /// offset.
    func logStartMoved(_ partition: any FollowedPartition) {
        guard let replica = knownReplica(of: partition) else { return }
        replica.fetcher?.plan.logStartMoved(replica.key)
    }

    func closed(_ partition: any FollowedPartition) {
        stopFetching(partition)
        if knownReplica(of: partition) != nil { replicas[partition.key] = nil }
    }

    private func stopFetching(_ partition: any FollowedPartition) {
        guard let replica = knownReplica(of: partition), let fetcher = replica.fetcher else { return }
        remove(replica, from: fetcher)
    }

    /// The replica of this very object. A partition that was closed and opened again has the same key, but is another.
    private func knownReplica(of partition: any FollowedPartition) -> FollowedReplica? {
        guard let replica = replicas[partition.key], replica.partition.identity == partition.identity else {
            return nil
        }
        return replica
    }

    private func addReplica(of partition: any FollowedPartition) -> FollowedReplica {
        let replica = FollowedReplica(partition)
        let replaced = replicas.updateValue(replica, forKey: replica.key)
        if let replaced, let fetcher = replaced.fetcher { remove(replaced, from: fetcher) }
        return replica
    }

    // MARK: Fetchers

    private func addFetcher(for leader: NodeID) -> ReplicaFetcher {
        let fetcher = ReplicaFetcher(leader: leader, environment: environment)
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
        fetcher.connect(to: destination(of: fetcher.leader))
    }

    /// Where a leader is reached; nil if it is fenced, or has no listener for this broker.
    private func destination(of leader: NodeID) -> ReplicaFetcher.Destination? {
        guard let broker = image.brokers[leader], !broker.isFenced else { return nil }
        guard let address = listeners.address(of: broker) else { return nil }
        let ownEpoch = image.brokers[environment.node]?.epoch ?? .unknown
        return ReplicaFetcher.Destination(
            address: address, epoch: broker.epoch, incarnation: broker.registration.incarnationId, ownEpoch: ownEpoch)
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
