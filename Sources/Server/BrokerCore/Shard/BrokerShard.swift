import MartletBytes
import MartletConfiguration
import MartletController
import MartletKafkaProtocol
import MartletLogging
import MartletMetadata
import MartletPartitions
import MartletQuotas
import MartletReplication
import MartletRuntime

/// The root of everything that one shard owns. It creates the parts, has each do its work at the end of a tick in a
/// fixed order, and handles the messages of the broker's other threads. Created on the shard's thread, and used only
/// there.
package final class BrokerShard {
    let mesh: ShardMesh<BrokerShard>
    package let view: ClusterView
    package let partitions: PartitionHost
    let writer: PartitionWriter
    package let fetches: FetchManager
    let followers: ReplicaFetcherManager
    package let connections: ConnectionManager
    package let controllerChannel: ControllerChannel
    package let context: ShardContext
    package let environment: SessionEnvironment
    /// Only on shard 0, if the audit is stored in a topic.
    private var auditTopic: AuditTopic?
    /// `PartitionHost.writeActivity` at the end of the last tick.
    private var writeActivity = 0

    package var loop: EventLoop { environment.loop }

    package init(
        index: ShardIndex, loop: EventLoop, context: BrokerContext, directoryManagers: [LogDirectoryManager],
        services: [StartedService]
    ) {
        let configuration = context.configuration
        loop.referenceClock = context.status.health.referenceClock
        mesh = ShardMesh(index: index, loop: loop)
        view = ClusterView(context)
        environment = SessionEnvironment(
            loop: loop, requests: RequestMetrics(),
            quotas: ShardQuotas(
                loop: loop, window: QuotaWindow(configuration.quotas.clients),
                peers: mesh.peers { $0.environment.quotas },
                shardCount: context.shardCount),
            access: AccessManager(view: view, loop: loop, peers: mesh.peers { $0.environment.access }),
            memory: MemoryReleaser(loop: loop, pool: context.pool))
        partitions = PartitionHost(
            loop: loop, environment: context.partitions, configuration: view.configuration,
            directoryManagers: directoryManagers,
            peers: mesh.peers { $0.partitions }, series: TopicSeries(configuration.observability))
        writer = PartitionWriter(loop: loop, pool: context.pool, shard: index)
        let relays = PartitionRelays(host: partitions, peers: mesh.peers { $0.fetches.relays })
        fetches = FetchManager(loop: loop, host: partitions, relays: relays, settings: configuration.network)
        followers = ReplicaFetcherManager(loop: loop, context: context)
        controllerChannel = ControllerChannel(loop: loop, autoCreatesTopics: configuration.topics.autoCreates)
        self.context = ShardContext(
            view: view, partitions: partitions, fetches: fetches, writer: writer, controllerChannel: controllerChannel,
            environment: environment)
        self.context.createServices(services, mesh: mesh)
        let dispatcher = RequestDispatcher(self.context)
        connections = ConnectionManager(
            view: view, environment: environment, dispatcher: dispatcher, peers: mesh.peers { $0.connections })
        self.context.connections = connections
        partitions.events = self
        environment.closeObservers.append { [fetches] in fetches.sessionless.discard(of: $0.identity.number) }
        environment.endpoint = { [view] id, listener in
            guard let broker = view.image.brokers[id], let endpoint = broker.endpoint(listener.name) else { return nil }
            return NodeEndpoint(
                nodeId: id.rawValue, host: endpoint.host, port: Int32(endpoint.port), rack: broker.registration.rack)
        }
        loop.onEndOfTick { [unowned self] in finishTick() }
    }

    /// Receives the mailboxes of the other threads. This is the first message that a shard gets.
    package func attach(peers: [Mailbox<ShardMessage>], control: Mailbox<ControlMessage>) {
        mesh.connect(self, mailboxes: peers)
        controllerChannel.control = control
        partitions.startMaintenance()
        if mesh.index == 0 {
            loop.logClockJumps()
            loop.provideTime(to: partitions.environment.fileSystem)
            auditTopic = view.configurationAtStart.settings.auditTopic.map { AuditTopic($0, shard: self) }
            environment.access.audit.queues = auditSinks.map { AuditQueue($0, loop: loop) }
        }
        loop.repeat(every: .seconds(600)) { [unowned self] in environment.quotas.expire() }
        environment.memory.start(trimsAllHeaps: mesh.index == 0)
    }

    /// Notifies the services that the broker has started. Called on shard 0, before the listeners open.
    package func startServices() {
        for service in context.services { service.brokerStarted(logins: connections.logins) }
    }

    private var auditSinks: [any AuditSink] {
        let settings = view.configurationAtStart.settings
        var sinks: [any AuditSink] = []
        if let path = settings.auditFile {
            sinks.append(
                AuditFile(path: path, fileSystem: partitions.environment.fileSystem, loop: loop, pool: view.pool))
        }
        if let auditTopic { sinks.append(auditTopic) }
        return sinks
    }

    /// Handles the messages of other threads from now on. The inbox owns the shard.
    package func open(_ inbox: Inbox<ShardMessage>) { inbox.open { $0.body(self) } }

    /// Ends a tick. Coordinators stage their batches first, so that they are written with those of producers. Woken
    /// fetches read after the writes, and so find the new records. The memory of staged batches is freed last.
    private func finishTick() {
        writer.appendDecisions()
        partitions.finishTick()
        fetches.finishTick()
        environment.requests.endOfTick(beginning: loop.now)
        partitions.freeTickMemory()
        reportWrites()
    }

    private func reportWrites() {
        let activity = partitions.writeActivity
        guard activity != writeActivity else { return }
        writeActivity = activity
        view.context.status.health.noteWrite()
    }

    // MARK: Metadata

    /// Applies new metadata, and notifies the control plane when the partitions reflect it. Updates have to
    /// arrive in the order in which they were made.
    package func apply(_ update: MetadataUpdate) {
        let delta = update.delta
        environment.lostBrokers.update(from: view.image, to: delta.image, changed: delta.changedBrokers)
        let haveSettingsChanged = view.update(delta)
        if delta.accountsChanged { connections.checkCredentials() }
        if haveSettingsChanged {
            connections.acceptor.reconfigure()
            view.context.budgets.setLimit(view.configuration.current.quotas.stateBytes)
        }
        environment.access.update(delta)
        if delta.clientQuotasChanged {
            environment.quotas.update(delta.image)
            connections.acceptor.reconfigure()
        }
        if !delta.changedBrokers.isEmpty {
            followers.update(delta.image)
            auditTopic?.connections.update(delta.image)
        }
        let isRegistered = delta.image.brokers[view.nodeID]?.registration.incarnationId == view.incarnationID
        controllerChannel.reservesProducerIDs = delta.image.isShared && isRegistered
        followers.repairs.image = delta.image
        partitions.apply(delta) { [unowned self] in
            controllerChannel.control?.post(.applied(update: update.number))
            partitions.resumeMoves()
            for service in context.services { service.partitionsOpened() }
        }
        for service in context.services { service.metadataChanged(delta) }
    }

    // MARK: The end

    /// Ends this shard's connections. `completion` is called when none is left.
    package func endConnections(within timeout: Interval, completion: @escaping @Sendable () -> Void) {
        // First, so that no request that a service releases waits for a worker thread.
        context.batches.end()
        for service in context.services.reversed() { service.stop() }
        followers.end()
        loop.drain(deadline: loop.now + timeout, completion: completion)
    }
}

extension BrokerShard: PartitionEvents {
    package func becameLeader(_ partition: HostedPartition) {
        // A replica stops fetching before a service appends to it, and starts only when the services have resigned.
        followers.becameLeader(partition.follower)
        for service in context.services { service.becameLeader(partition) }
    }

    package func becameFollower(_ partition: HostedPartition, of leader: NodeID) {
        for service in context.services { service.resigned(partition) }
        followers.becameFollower(partition.follower, of: leader)
    }

    package func mustRecover(_ partition: HostedPartition) {
        for service in context.services { service.mustRecover(partition) }
    }

    package func logStartMoved(_ partition: HostedPartition) { followers.logStartMoved(partition.follower) }

    package func foundDamage(in partition: HostedPartition) { followers.repairs.add(partition) }

    package func closed(_ partition: HostedPartition) {
        for service in context.services { service.resigned(partition) }
        followers.closed(partition.follower)
    }

    package func propose(_ changes: [InSyncProposal]) {
        controllerChannel.changeInSyncReplicas(changes) { [unowned self] refused in
            partitions.roles.proposalsEnded(changes, refused: refused)
        }
    }

    package func leave(_ partitions: [TopicIDPartition]) { controllerChannel.leaveInSyncReplicas(partitions) }

    package func giveUpEligibility(for partition: TopicIDPartition, in leaderEpoch: LeaderEpoch) {
        controllerChannel.decide { [node = view.nodeID] controller, _ in
            controller.giveUpEligibility(of: node, for: partition, in: leaderEpoch)
        } completion: { _ in
        }
    }

    package func appended(
        _ token: AcknowledgementToken, outcome: ProducedPartition, topicID: UUID, expectsResponse: Bool
    ) {
        connections.appended(
            token, outcome: outcome, topic: partitions.topics[topicID]?.name, expectsResponse: expectsResponse)
    }

    package func setWaiting(_ isWaiting: Bool, session: UInt64) {
        guard let connection = connections.sessions[session]?.connection else { return }
        if isWaiting { connection.suspend() } else { connection.endSuspension() }
    }

    package func acknowledged(_ acknowledgement: Acknowledgement) {
        if acknowledgement.token.isOfCoordinator {
            writer.acknowledged(acknowledgement)
        } else {
            connections.acknowledged(acknowledgement)
        }
    }
}
