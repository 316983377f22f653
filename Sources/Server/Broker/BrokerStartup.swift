import MartletBrokerCore
import MartletBytes
import MartletConfiguration
import MartletControlPlane
import MartletDiskScheduler
import MartletFiles
import MartletHTTPServer
import MartletLogStorage
import MartletLogging
import MartletMetadata
import MartletPartitions
import MartletQuotas
import MartletRuntime

/// Brings a broker up, in this order: directories, control plane with the metadata, shards with the logs, listeners.
/// All threads are started first. They take these steps by sending each other messages; none of them blocks.
struct BrokerStartup {
    private let configuration: BrokerConfiguration
    private let fileSystem: any FileSystem
    private let build: BuildInfo
    /// Where the metadata of the cluster is; nil for a broker that is alone.
    private let cluster: ClusterSettings?
    private let makeEtcdClient: EtcdClientMaker?
    private let makeObjectStore: ObjectStoreMaker?
    private let interruption: StartInterruption
    private let failed: @Sendable (StartupError) -> Void
    private let https: HTTPSecurity
    private let kerberos: [KerberosAuthority]
    private let shardCount: Int
    private let descriptorLimit = ProcessSetup.raiseDescriptorLimit()
    private var descriptors: DescriptorShares { DescriptorShares(limit: descriptorLimit, configuration: configuration) }
    private let log = Logger(label: "broker")

    /// Reads the certificates, the keytabs and the files for etcd. Nothing is started yet.
    ///
    /// - Parameters:
    ///   - etcd: makes the client for a cluster's etcd; nil for one that uses etcd's HTTP gateway.
    ///   - objectStore: opens the store of the backup; nil for the one that `martlet.remote.url` names.
    ///   - interruption: is notified of each step of the start.
    ///   - failed: is called if the broker cannot go on after it has started.
    init(
        _ configuration: BrokerConfiguration, fileSystem: any FileSystem, build: BuildInfo, etcd: EtcdClientMaker?,
        objectStore: ObjectStoreMaker?,
        interruption: StartInterruption, failed: @escaping @Sendable (StartupError) -> Void
    ) throws(StartupError) {
        self.interruption = interruption
        makeEtcdClient = etcd
        makeObjectStore = objectStore
        self.failed = failed
        self.configuration = configuration
        self.fileSystem = fileSystem
        self.build = build
        shardCount =
            configuration.shardCount ?? BrokerConfiguration.defaultShardCount(processors: ProcessSetup.processorCount)
        https = try HTTPSecurity(configuration)
        kerberos = try KerberosAuthority.all(for: configuration)
        if let store = configuration.metadataStore {
            cluster = try ClusterSettings(store, makeClient: etcd, fileSystem: fileSystem)
        } else {
            cluster = nil
        }
    }

    /// Starts the threads, which then bring the broker up.
    ///
    /// - Parameter completion: as for `StartedBroker.begin`.
    func run(completion: @escaping @Sendable (StartedBroker.Outcome) -> Void) throws(StartupError) -> StartedBroker {
        ProcessSetup.ignoreBrokenPipes()
        for warning in configuration.warnings { log.warning("configuration: \(warning)") }
        let directories = try OpenedDirectories.open(configuration, on: fileSystem)
        var threads = StartedThreads()
        do {
            return try start(in: directories, threads: &threads, completion: completion)
        } catch {
            threads.stop()
            directories.release()
            throw error as? StartupError ?? StartupError(.environment, "\(error)")
        }
    }

    /// Starts all threads, and adds them to `threads`, so that the caller can stop them if a later step throws.
    private func start(
        in directories: OpenedDirectories, threads: inout StartedThreads,
        completion: @escaping @Sendable (StartedBroker.Outcome) -> Void
    ) throws -> StartedBroker {
        for (index, directory) in directories.all.enumerated() {
            threads.probes.append(try DiskProbe(index: index, path: directory.path, fileSystem: fileSystem))
        }
        let status = BrokerStatus(health: LocalHealth(shardCount: shardCount, probes: threads.probes), failed: failed)
        let serviceRoutes = brokerServices.compactMap { $0.makeRoutes(configuration, limits: descriptors.http) }
        let firstShard = PublishedValue<Mailbox<ShardMessage>>()
        // This server comes first, so that it reports the progress of the start.
        threads.http = try BrokerHTTP.start(
            configuration, status: status, security: https, limits: descriptors.http,
            serviceRoutes: serviceRoutes, firstShard: firstShard)
        // An audit that cannot be written is better noticed now.
        if let path = configuration.settings.auditFile { _ = try fileSystem.open(path, .readWriteCreate) }
        if let topic = configuration.settings.auditTopic,
            TopicName.problem(with: topic) != nil || configuration.topics.internalTopics[topic] != nil
        {
            throw StartupError(.configuration, "martlet.audit.topic: '\(topic)' is not valid, or is an internal topic")
        }
        let context = try makeContext(directories, status: status, threads: &threads)
        if cluster != nil, let problem = context.interBroker.problem { throw problem }
        for service in brokerServices {
            threads.services.append(try service.start(context, security: https, limits: descriptors.http))
        }
        for (index, directory) in directories.all.enumerated() {
            threads.directoryManagers.append(
                try LogDirectoryManager(
                    DirectoryIndex(index), of: directory, fileSystem, pool: threads.disks[index].writers))
        }
        let control = try startControlPlane(context, threads: &threads) { completion(.failure($0)) }
        let shards = try startShards(context, threads: &threads)
        introduce(shards: shards, control: control)
        firstShard.set(shards[0])
        control.post(
            .publishStart {
                BrokerStartup.logRecovery(context)
                let continues = interruption.enter(.joining)
                guard continues else { return }
                shards[0].post(.call { beginServing(on: $0, serviceRoutes: serviceRoutes, completion: completion) })
            })
        return StartedBroker(
            context: context, threads: threads, shards: shards, control: control, directories: directories)
    }

    /// Takes the last step of the start, on shard 0, when all shards have opened their logs.
    private func beginServing(
        on shard: BrokerShard, serviceRoutes: [any ServiceRoutes], completion: @escaping (StartedBroker.Outcome) -> Void
    ) {
        shard.startServices()
        for routes in serviceRoutes { routes.connect(to: shard.context) }
        shard.connections.acceptor.reportRefusals(of: https.refusals)
        do throws(StartupError) {
            try https.keepRenewed(view: shard.view, loop: shard.loop)
        } catch {
            completion(.failure(error))
            return
        }
        let context = shard.view.context
        shard.openListeners { outcome in
            if case .success(let endpoints) = outcome { BrokerStartup.markRunning(context, endpoints: endpoints) }
            completion(outcome)
        }
    }

    private func makeContext(
        _ directories: OpenedDirectories, status: BrokerStatus, threads: inout StartedThreads
    ) throws -> BrokerContext {
        let pool = try BlockingPool(name: "pool")
        let movers = try BlockingPool(name: "mover")
        threads.pools = [pool, movers]
        let compactors = try BlockingPool(
            name: "compactor", threads: max(min(configuration.compaction.threads, directories.all.count), 1))
        for (index, directory) in directories.all.enumerated() {
            threads.disks.append(
                try DiskThreads(
                    index: index, directory: directory.directory, volume: fileSystem.volume(of: directory.path),
                    writeAheadBytes: configuration.logs.writeAheadBytes))
        }
        let limits = shareDescriptors()
        var random = ProcessRandomNumberGenerator()
        let budgets = StateBudgets(limit: configuration.quotas.stateBytes)
        let partitions = PartitionEnvironment(
            nodeID: NodeID(configuration.nodeId), incarnationID: UUID.random(using: &random), shardCount: shardCount,
            fileSystem: fileSystem, pool: pool, movers: movers, compactors: compactors, directories: directories.all,
            diskThreads: threads.disks, diskProgress: threads.probes.map(\.progress), openFileLimit: limits.logs,
            progress: status.progress,
            producerBudget: budgets.producers)
        return BrokerContext(
            configuration: configuration, build: build, cluster: cluster, makeEtcdClient: makeEtcdClient,
            makeObjectStore: makeObjectStore,
            status: status, connectionLimit: limits.connections, partitions: partitions, budgets: budgets,
            loginPool: try BlockingPool(name: "link-login", threads: 2),
            searches: try BlockingPool(name: "search", threads: 1),
            logins: try BlockingPool(name: "login", threads: 1 + ProcessSetup.processorCount / 8, queueCapacity: 512),
            batchWorkers: try BlockingPool(name: "batches", threads: BatchWorkers.threadsPerShard * shardCount),
            assignors: try BlockingPool(name: "assignor", threads: 2),
            metricsWriter: try BlockingPool(name: "metrics", threads: 1), kerberos: kerberos)
    }

    /// Marks the broker as running, and logs its start.
    private static func markRunning(_ context: BrokerContext, endpoints: [BoundListener]) {
        let status = context.status
        status.enter(.running)
        Logger(label: "broker").info(
            "started",
            metadata: [
                "node": .init(context.nodeID.rawValue), "cluster": "\(context.identity.id)",
                "shards": .init(context.shardCount),
                "listeners": "\(endpoints.map(\.description).joined(separator: ","))",
                "data": "\(context.directoryPaths.joined(separator: ","))",
                "clean": .bool(context.startsClean), "logs": .init(status.progress.logs.open),
                "seconds": .seconds(status.startDuration),
            ])
    }

    private func shareDescriptors() -> DescriptorShares {
        let limit = descriptorLimit
        let shares = descriptors
        let wanted = configuration.network.maximumConnections
        if shares.connections < wanted {
            let isWanted = configuration.settings.isSet(.maxConnections)
            log.log(
                level: isWanted ? .warning : .debug,
                "fewer connections than max.connections are possible: raise the limit of open files",
                metadata: [
                    "connections": .init(shares.connections), "max.connections": .init(wanted), "nofile": .init(limit),
                ])
        }
        return shares
    }

    /// Starts the control plane. It handles messages once the metadata is read and every log directory manager knows
    /// the partitions in its directory.
    private func startControlPlane(
        _ context: BrokerContext, threads: inout StartedThreads, onFailure: @escaping @Sendable (StartupError) -> Void
    ) throws -> Mailbox<ControlMessage> {
        let directoryManagers = threads.directoryManagers
        let interruption = interruption
        let leaseStandby = try LeaseStandby()
        threads.leaseStandby = leaseStandby
        var options = EventLoopOptions()
        options.tickStopwatch = leaseStandby.controlTicks
        let (handle, mailbox) = try EventLoop.start(name: "control", options: options, receiving: ControlMessage.self) {
            loop, inbox in
            ControlThread.start(on: loop, context, leaseStandby: leaseStandby) { started in
                switch started {
                case .failure(let error): onFailure(error)
                case .success(let plane):
                    let continues = interruption.enter(.openingLogs)
                    guard continues else { return }
                    let control = inbox.mailbox
                    context.status.enter(.recovering)
                    BrokerStartup.takeInventories(context, plane, on: loop, after: nil) { inventories in
                        for (directoryManager, inventory) in zip(directoryManagers, inventories) {
                            directoryManager.hold(inventory)
                        }
                        context.status.metrics = { reply in control.post(.metrics(reply: reply)) }
                        inbox.open { plane.receive($0) }
                    }
                }
            }
        }
        threads.control = handle
        return mailbox
    }

    /// Compares the log directories with the metadata, and again if a partition was removed meanwhile: the shards will never
    /// hear of that one.
    private static func takeInventories(
        _ context: BrokerContext, _ plane: ControlThread, on loop: EventLoop, after earlier: [DirectoryInventory]?,
        completion: @escaping ([DirectoryInventory]) -> Void
    ) {
        let image = plane.image
        loop.run(on: context.pool, job: { context.partitions.takeInventories(image, after: earlier) }) { inventories in
            if plane.image.position == image.position || context.partitions.areCurrent(inventories, in: plane.image) {
                return completion(inventories)
            }
            takeInventories(context, plane, on: loop, after: inventories, completion: completion)
        }
    }

    private func startShards(
        _ context: BrokerContext, threads: inout StartedThreads
    ) throws -> [Mailbox<ShardMessage>] {
        var mailboxes: [Mailbox<ShardMessage>] = []
        var options = EventLoopOptions()
        options.memory = MemoryBudget(limit: configuration.network.connectionMemoryBytes)
        let directoryManagers = threads.directoryManagers
        let services = threads.services
        let group = try EventLoopGroup(count: context.shardCount)
        for index in 0..<context.shardCount {
            options.groupMember = group.member(index)
            options.tickStopwatch = context.status.health.tickStopwatches[index]
            let (handle, mailbox) = try EventLoop.start(
                name: "shard-\(index)", options: options, receiving: ShardMessage.self
            ) { loop, inbox in
                let shard = BrokerShard(
                    index: ShardIndex(index), loop: loop, context: context, directoryManagers: directoryManagers,
                    services: services)
                shard.open(inbox)
            }
            threads.shards.append(handle)
            mailboxes.append(mailbox)
        }
        return mailboxes
    }

    /// Gives every thread the mailboxes of the others, before any other message.
    private func introduce(shards: [Mailbox<ShardMessage>], control: Mailbox<ControlMessage>) {
        for mailbox in shards {
            mailbox.post(.call { shard in shard.attach(peers: shards, control: control) })
        }
        let subscribers = shards.map { shard -> MetadataSubscriber in
            { update in shard.post(.call { $0.apply(update) }) }
        }
        control.post(.attach(subscribers))
        control.post(.measure(shards))
        let contacts = shards.map { shard in
            ShardContacts(
                followers: { reply in shard.post(.call { reply($0.fetches.followers) }) },
                setReachable: { reached in shard.post(.call { $0.partitions.roles.setReachableBrokers(reached) }) },
                doubt: { brokers in shard.post(.call { $0.environment.lostBrokers.doubt(brokers) }) },
                ping: { reply in shard.post(.call { _ in reply() }) },
                metadataWasCopied: { pointers in shard.post(.call { $0.partitions.metadataWasCopied(with: pointers) })
                },
                confirmMetadata: { deadline in shard.post(.call { $0.partitions.confirmMetadata(until: deadline) }) },
                setHanging: { hanging in shard.post(.call { $0.partitions.roles.setHanging(hanging) }) },
                drain: { handOvers, reply in shard.post(.call { $0.partitions.drain(handOvers, completion: reply) }) }
            )
        }
        control.post(.watch(contacts))
    }

    /// Logs how much of the logs was checked after a stop that was not clean.
    private static func logRecovery(_ context: BrokerContext) {
        guard !context.startsClean else { return }
        Logger(label: "broker").info(
            "recovered after a stop that was not clean",
            metadata: [
                "logs": .init(context.status.progress.logs.open),
                "checked-bytes": .init(context.status.progress.checkedBytes),
                "seconds": .seconds(context.status.startDuration),
            ])
    }
}
