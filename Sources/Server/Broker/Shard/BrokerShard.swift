import Bytes
import KafkaProtocol
import MartletConfiguration
import MartletLogging
import Metadata
import Partitions
import Quotas
import Replication
import Runtime

/// The root of everything that one shard owns. It creates the parts, has each do its work at the end of a tick in a
/// fixed order, and handles the messages of the broker's other threads. Created on the shard's thread, and used only
/// there.
final class BrokerShard {
    let mesh: ShardMesh<BrokerShard>
    let view: ClusterView
    let partitions: PartitionHost
    let coordinators: CoordinatorHost
    let transactions: TransactionManager
    let fetches: FetchManager
    let followers: ReplicaFetcherManager
    let connections: ConnectionManager
    let proposals: ControllerChannel
    let schemas: SchemaManager
    let mirrors: MirrorManager
    let services: SessionServices

    var loop: EventLoop { services.loop }

    init(
        index: ShardIndex, loop: EventLoop, context: BrokerContext, directoryManagers: [LogDirectoryManager],
        dispatch: DispatchTable
    ) {
        let configuration = context.configuration
        mesh = ShardMesh(index: index, loop: loop)
        view = ClusterView(context)
        services = SessionServices(
            loop: loop, requests: RequestMetrics(),
            quotas: ShardQuotas(
                loop: loop, window: QuotaWindow(configuration.quotas.clients), peers: mesh.peers { $0.services.quotas },
                shardCount: context.shardCount),
            access: AccessManager(view, loop, mesh.peers { $0.services.access }),
            memory: MemoryReleaser(loop: loop, pool: context.pool))
        partitions = PartitionHost(
            loop: loop, environment: context.partitions, configuration: view.configuration,
            directoryManagers: directoryManagers,
            peers: mesh.peers { $0.partitions }, series: TopicSeries(configuration.observability))
        coordinators = CoordinatorHost(
            loop: loop, view: view, host: partitions, peers: mesh.peers { $0.coordinators })
        fetches = FetchManager(
            loop: loop, host: partitions, relays: PartitionRelays(partitions, mesh.peers { $0.fetches.relays }),
            sessionSlots: configuration.network.fetchSessionSlots)
        followers = ReplicaFetcherManager(loop: loop, context: context)
        proposals = ControllerChannel(loop: loop, autoCreatesTopics: configuration.topics.autoCreates)
        schemas = SchemaManager(view, partitions, coordinators.writer, proposals, mesh.peers { $0.schemas })
        transactions = TransactionManager(view, partitions, coordinators, proposals, mesh.peers { $0.transactions })
        mirrors = MirrorManager(
            view, partitions, coordinators, proposals, schemas, services.access.audit, mesh.peers { $0.mirrors })
        let dispatcher = RequestDispatcher(
            ShardServices(
                view: view, partitions: partitions, fetches: fetches, coordinators: coordinators,
                transactions: transactions, proposals: proposals,
                schemas: schemas, mirrors: mirrors, services: services, dispatch: dispatch))
        connections = ConnectionManager(view, services, dispatcher, mesh.peers { $0.connections })
        partitions.events = self
        services.endpoint = { [view] id, listener in
            guard let broker = view.image.brokers[id], let endpoint = broker.endpoint(listener.name) else { return nil }
            return NodeEndpoint(
                nodeId: id.rawValue, host: endpoint.host, port: Int32(endpoint.port), rack: broker.registration.rack)
        }
        loop.onEndOfTick { [unowned self] in finishTick() }
    }

    /// Receives the mailboxes of the other threads. This is the first message that a shard gets.
    func meet(peers: [Mailbox<ShardMessage>], control: Mailbox<ControlMessage>) {
        mesh.connect(self, peers.map { mailbox in { mailbox.post(.call($0)) } })
        proposals.control = control
        partitions.startMaintenance()
        if mesh.index == 0 {
            loop.logClockJumps()
            services.access.audit.queues = auditSinks.map { AuditQueue($0, loop) }
        }
        loop.repeat(every: .seconds(600)) { [unowned self] in services.quotas.expire() }
        services.memory.start(trimsAllHeaps: mesh.index == 0)
    }

    private var auditSinks: [any AuditSink] {
        let (context, settings) = (view.context, view.context.configuration.settings)
        let file = settings.auditFile.map {
            AuditFile(path: $0, fileSystem: context.partitions.fileSystem, loop: loop, pool: context.pool)
        }
        let topic = settings.auditTopic.map { AuditTopic($0, self) }
        return ([file, topic] as [(any AuditSink)?]).compactMap { $0 }
    }

    func receive(_ message: ShardMessage) {
        switch message {
        case .metadata(let update): apply(update)
        case .call(let body): body(self)
        }
    }

    private func finishTick() {
        coordinators.writer.appendDecisions()
        partitions.finishTick()
        fetches.finishTick()
        services.requests.endOfTick(beginning: loop.now)
        partitions.freeTickMemory()
    }

    // MARK: Metadata

    /// Applies new metadata, and tells the control plane when the partitions are in line with it.
    private func apply(_ update: MetadataUpdate) {
        let delta = update.delta
        services.lostBrokers.update(from: view.image, to: delta.image, changed: delta.changedBrokers)
        if view.update(delta) { connections.reconfigure() }
        services.access.update(delta)
        if delta.clientQuotasChanged {
            services.quotas.update(delta.image)
            connections.reconfigure()
        }
        if !delta.changedBrokers.isEmpty { followers.update(delta.image) }
        let own = delta.image.brokers[view.context.nodeID]?.registration
        proposals.reservesProducerIDs = delta.image.isShared && own?.incarnationId == view.context.incarnationID
        followers.repairs.image = delta.image
        partitions.apply(delta) { [unowned self] in
            proposals.control?.post(.applied(update: update.number))
            partitions.resumeMoves()
            coordinators.tellLoaded()
            transactions.host.tellLoaded()
        }
        coordinators.update(delta)
        transactions.update(delta)
        schemas.metadataChanged()
        mirrors.update(delta)
    }

    // MARK: The end

    /// Ends this shard's connections. `then` is called when none is left.
    func endConnections(within timeout: Interval, then: @escaping @Sendable () -> Void) {
        mirrors.end()
        transactions.end()
        coordinators.end()
        followers.end()
        schemas.end()
        loop.drain(deadline: loop.now + timeout, then: then)
    }
}

extension BrokerShard: PartitionEvents {
    func becameLeader(_ partition: HostedPartition) {
        followers.becameLeader(partition.follower)
        coordinators.becameLeader(partition)
        transactions.host.becameLeader(partition)
        mirrors.becameLeader(partition)
    }

    func becameFollower(_ partition: HostedPartition, of leader: NodeID) {
        coordinators.closed(partition)
        transactions.host.coordinators.closed(partition)
        mirrors.closed(partition)
        followers.becameFollower(partition.follower, of: leader)
    }

    func logStartMoved(_ partition: HostedPartition) { followers.logStartMoved(partition.follower) }

    func foundDamage(in partition: HostedPartition) { followers.repairs.add(partition) }

    func closed(_ partition: HostedPartition) {
        coordinators.closed(partition)
        transactions.host.coordinators.closed(partition)
        mirrors.closed(partition)
        followers.closed(partition.follower)
    }

    func propose(_ changes: [InSyncProposal]) {
        proposals.changeInSyncReplicas(changes) { [unowned self] refused in
            partitions.roles.proposalsEnded(changes, refused: refused)
        }
    }

    func leave(_ partitions: [PartitionKey]) { proposals.leaveInSyncReplicas(partitions) }

    func appended(_ token: AcknowledgementToken, _ outcome: ProducedPartition, isAnswered: Bool) {
        connections.appended(token, outcome, isAnswered: isAnswered)
    }

    func acknowledged(_ acknowledgement: Acknowledgement) {
        if !coordinators.writer.take(acknowledgement) { connections.acknowledged(acknowledgement) }
    }
}
