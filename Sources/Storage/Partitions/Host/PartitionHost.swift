public import MartletBytes
import MartletConfiguration
public import MartletDiskScheduler
import MartletFiles
import MartletKafkaProtocol
import MartletLogStorage
import MartletReplication
public import MartletRuntime

/// Everything between one shard and its logs: the partitions that the shard has, from their assignment to the end of
/// their files, and the disk work of each tick.
public final class PartitionHost {
    public let topics: TopicTable
    public let peers: Peers<PartitionHost>
    /// Set by the shard before there are partitions.
    public weak var events: (any PartitionEvents)? { didSet { roles.events = events } }
    let resources: PartitionResources
    let roster: PartitionRoster
    let opener: PartitionOpener
    let mover: PartitionMover
    let remover: PartitionRemover
    let compactor: Compactor
    public internal(set) var series: TopicSeries
    public let roles: ReplicaRoles
    public let requestGate: RequestGate

    /// - Parameters:
    ///   - peers: the hosts of all shards.
    ///   - keepers: one for each log directory.
    ///   - series: which topics have metrics of their own.
    public init(
        loop: EventLoop, environment: PartitionEnvironment, configuration: LiveConfiguration,
        directoryManagers: [LogDirectoryManager],
        peers: Peers<PartitionHost>, series: TopicSeries
    ) {
        self.peers = peers
        self.series = series
        resources = PartitionResources(
            loop: loop, environment: environment, configuration: configuration, directoryManagers: directoryManagers)
        topics = TopicTable(nodeID: environment.nodeID, shard: peers.index)
        roster = PartitionRoster(directoryCount: environment.directories.count)
        compactor = Compactor(resources, topics, peers.map { $0.topics })
        opener = PartitionOpener(resources, topics, roster)
        mover = PartitionMover(resources, topics, roster, opener, compactor)
        remover = PartitionRemover(resources, roster, mover, compactor)
        roles = ReplicaRoles(resources, topics)
        requestGate = RequestGate(loop: loop, shard: peers.index, directories: environment.diskProgress)
        opener.opened = roles.assign
        resources.host.endCompaction = { [unowned self] in compactor.end($0.key, completion: $1) }
        resources.host.assignRole = { [unowned self] in roles.assign(to: $0) }
        resources.host.move = { [unowned self] in mover.move($0, to: $1, completion: $2) }
        resources.host.keptStartMoved = { [unowned self] in events?.logStartMoved($0) }
        resources.host.foundDamage = { [unowned self] in events?.foundDamage(in: $0) }
        resources.host.repairChanged = { [unowned self] in roles.repairChanged($0) }
        resources.host.leaveInSyncReplicas = { [unowned self] in events?.leave([$0.key]) }
        resources.host.giveUpEligibility = { [unowned self] in
            events?.giveUpEligibility(for: $0.key, in: $0.replica.leaderEpoch)
        }
        resources.host.directoryFailed = { [unowned self] directory, error in
            resources.disk.fail(directory, with: error)
            peers.sendToOthers { $0.resources.disk.fail(directory, with: error) }
        }
        resources.admission.setWaiting = { [unowned self] in setWaiting($1, producer: $0) }
        resources.host.enforceRetention = { [unowned self] directory in
            for hosted in topics.hosted where hosted.directory == directory { hosted.retention.enforce() }
        }
    }

    private func setWaiting(_ isWaiting: Bool, producer: ProducerConnection) {
        if producer.shard == peers.index {
            events?.setWaiting(isWaiting, session: producer.session)
        } else {
            peers.send(producer.shard) { $0.events?.setWaiting(isWaiting, session: producer.session) }
        }
    }

    // MARK: The end of a tick

    /// Writes what was staged in this tick, begins the syncs, and acknowledges what was committed.
    public func finishTick() {
        resources.disk.endOfTick()
        resources.admission.finishTick()
        let acknowledgements = resources.outcomes.takeAcknowledgements()
        if let events { deliver(acknowledgements, to: events) }
        resources.outcomes.putBack(acknowledgements)
        if !resources.outcomes.changing.isEmpty { roles.proposeInSyncReplicas() }
    }

    private func deliver(_ acknowledgements: [Acknowledgement], to events: any PartitionEvents) {
        var elsewhere = ShardBatches<Acknowledgement>()
        for acknowledgement in acknowledgements {
            if acknowledgement.token.shard == peers.index {
                events.acknowledged(acknowledgement)
            } else {
                elsewhere.append(acknowledgement, for: acknowledgement.token.shard)
            }
        }
        elsewhere.forEachBatch { home, batch in
            peers.send(home) { host in
                for acknowledgement in batch { host.events?.acknowledged(acknowledgement) }
            }
        }
    }

    /// Nothing that was staged in this tick is needed any more.
    public func freeTickMemory() { resources.outcomes.freeMemory() }

    // MARK: Appending

    /// Checks a client's batch and stages it.
    ///
    /// - Parameter records: the batch in the request. It is stamped in place, and must stay valid until the end of the
    ///   tick.
    public func append(
        _ records: UnsafeMutableRawBufferPointer, to hosted: HostedPartition, _ options: ProduceOptions,
        index: Int32
    ) -> ProducedPartition {
        PartitionAppender(hosted: hosted, resources: resources).append(records, options, index: index)
    }

    public var refusedBatches: RefusedBatches { resources.refusedBatches }

    /// Refuses a batch that another shard has passed on, because this one does not serve its partition now.
    public func refuse(_ parcel: BufferParcel, for key: TopicIDPartition, with error: ErrorCode) -> ProducedPartition {
        let records = resources.outcomes.keep(parcel)
        refusedBatches.add(records, topic: .id(key.topicID), partition: key.partition)
        return ProducedPartition(index: key.partition, error: error)
    }

    // MARK: Partitions of other shards

    /// Appends the batch on another shard; the outcome is reported to `events`.
    ///
    /// - Returns: the partition's row of the response until then.
    @inline(never)
    public func append(
        _ records: UnsafeMutableRawBufferPointer, to partition: Int32, of topicID: UUID,
        on shard: ShardIndex, _ options: ProduceOptions
    ) -> ProducedPartition {
        let parcel = BufferParcel(copying: UnsafeRawBufferPointer(records))
        peers.send(shard) { host in
            switch host.topics.served(topicID, partition) {
            case .success(let hosted):
                options.report(hosted.appender.append(parcel, options), topicID: topicID, from: host)
            case .failure(let refused):
                let key = TopicIDPartition(topicID: topicID, partition: partition)
                options.report(host.refuse(parcel, for: key, with: refused.error), topicID: topicID, from: host)
            }
        }
        return ProducedPartition(index: partition, isWaiting: options.acks != 0)
    }

    /// Runs `query` on the partition's shard, also if its log is not open there, and then runs `completion` on this shard
    /// with the reply, at once or later.
    ///
    /// - Parameter mustLead: whether only the partition's leader can reply.
    public func call<Reply: Sendable>(
        _ shard: ShardIndex, _ topicID: UUID, _ partition: Int32, mustLead: Bool = true,
        _ query:
            @escaping @Sendable (Result<HostedPartition, NotServed>, @escaping (Reply) -> Void) -> Void,
        completion: @escaping (Reply) -> Void
    ) {
        peers.call(
            shard, { host, reply in query(host.topics.served(topicID, partition, mustLead: mustLead), reply) },
            completion: completion)
    }

    // MARK: What others need to know

    public var environment: PartitionEnvironment { resources.environment }
    public var diskStatistics: DiskStatistics { resources.disk.statistics }
    /// A number that changes whenever this shard writes records.
    public var writeActivity: Int { resources.disk.statistics.writes &+ resources.disk.statistics.loggedBytes }
    /// Log directories that take no writes until a restart.
    public var failedDirectories: Set<DirectoryIndex> { resources.health.failed }
    public func isFailed(_ directory: DirectoryIndex) -> Bool { resources.disk.isFailed(directory) }
    /// The replicas that cannot work before a restart: their directory has failed, or their log cannot be opened.
    public var failedReplicas: [TopicIDPartition] {
        roster.all.values.filter { $0.hasFailedToOpen || isFailed($0.directory) }.map(\.key)
    }
    public var compaction: CompactionReport { compactor.report() }
    /// Whether no log is being opened, moved or removed.
    public var isSettled: Bool { roster.isSettled }
}

extension ProduceOptions {
    /// Reports to the request's shard the outcome of a batch that was not appended while the request was served.
    public func report(_ outcome: ProducedPartition, topicID: UUID, from host: PartitionHost) {
        guard acks != 0 || outcome.error != .none else { return }
        let notify = { @Sendable (home: PartitionHost) -> Void in
            home.events?.appended(token, outcome: outcome, topicID: topicID, expectsResponse: acks != 0)
        }
        if token.shard == host.peers.index { notify(host) } else { host.peers.send(token.shard, notify) }
    }
}
