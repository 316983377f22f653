import MartletBrokerCore
import MartletBytes
import MartletConfiguration
import MartletController
import MartletEmbeddedStore
import MartletKafkaProtocol
import MartletLogging
import MartletMetadata
import MartletRuntime

/// Runs on a thread of its own, and passes each message to the part that handles it: decisions, publications or
/// metrics.
package final class ControlThread {
    /// The metadata as it is now.
    package var image: ClusterImage { proposals.follower.image }
    private let loop: EventLoop
    private let context: BrokerContext
    private let proposals: ProposalQueue
    private let home: MetadataOpening.Home
    /// A time at which this run held the locks of the log directories.
    private let lockedAt: WallTime
    /// For a broker that starts alone: when an earlier run has last stored its metadata.
    private var storedAt: WallTime?
    /// nil for a broker that is alone.
    private var cluster: ClusterMember?
    /// Moves the metadata to etcd, and back.
    private var migrationToEtcd: MigrationToEtcd?
    private var migrationFromEtcd: MigrationFromEtcd?
    private var contacts: [ShardContacts] = []
    private var isolation: IsolationWatch?
    private var metadataLease: MetadataLease?
    private var stalls: StallWatch?
    private let disks: DiskWatch
    private let leaseStandby: LeaseStandby
    private let publisher = MetadataPublisher()
    private let controllerEvents: ControllerEventManager
    private let metrics: MetricsGatherer
    private var changeLog = MetadataChangeLogger(Logger(label: "controller"))
    private var replicaEvents = ReplicaEvents()

    /// Opens the metadata, and stores the first records of a new cluster.
    package static func start(
        on loop: EventLoop, _ context: BrokerContext, leaseStandby: LeaseStandby,
        completion: @escaping (Result<ControlThread, StartupError>) -> Void
    ) {
        loop.referenceClock = context.status.health.referenceClock
        MetadataOpening.run(context, on: loop) { opened in
            switch opened {
            case .success(let metadata):
                ControlThread(loop: loop, context: context, metadata: metadata, leaseStandby: leaseStandby).bootstrap(
                    completion)
            case .failure(let error): completion(.failure(error))
            }
        }
    }

    private init(loop: EventLoop, context: BrokerContext, metadata: MetadataOpening.Opened, leaseStandby: LeaseStandby)
    {
        self.loop = loop
        self.context = context
        self.leaseStandby = leaseStandby
        disks = DiskWatch(context: context, loop: loop)
        lockedAt = loop.wallTime
        proposals = metadata.proposals
        let controllerEvents = ControllerEventManager(
            context: context, proposals: proposals, publisher: publisher, loop: loop)
        self.controllerEvents = controllerEvents
        home = metadata.home
        metrics = MetricsGatherer(loop: loop, context: context)
        switch metadata.place {
        case .journal(let journal):
            storedAt = journal.storedAt
            prepareMigrationToEtcd(from: journal)
        case .etcd(let store):
            makeMember(store, kept: metadata.kept)
        }
    }

    @discardableResult
    private func makeMember(_ store: ClusterStore, kept: KeptReplicas) -> ClusterMember {
        let member = ClusterMember(
            context: context, loop: loop, store: store, controllerEvents: controllerEvents, kept: kept, disks: disks,
            leaseStandby: leaseStandby
        ) { [unowned self] brokers in
            for shard in contacts { shard.doubt(brokers) }
        }
        store.copies.onWritten = { [unowned self] in reportDurable($0) }
        cluster = member
        prepareMigrationFromEtcd(from: store)
        return member
    }

    /// Tells the shards that shared metadata is on this broker's disk, so that the segments in the bucket may leave it.
    /// A broker that is alone again after a shrink has no copy, but stores each change before it applies it.
    private func reportDurable(_ image: ClusterImage) {
        guard image.isShared, context.configuration.remoteURL != nil else { return }
        for shard in contacts { shard.metadataWasCopied(image.remote) }
    }

    private func prepareMigrationToEtcd(from journal: EmbeddedLog) {
        migrationToEtcd = MigrationToEtcd(
            context: context, loop: loop, home: home, journal: journal, follower: proposals.follower
        ) { [unowned self] in join($0)
        }
    }

    private func prepareMigrationFromEtcd(from store: ClusterStore) {
        migrationFromEtcd = MigrationFromEtcd(
            context: context, loop: loop, home: home, store: store, proposals: proposals
        ) { [unowned self] journal in
            cluster?.dissolve()
            cluster = nil
            reportDurable(image)
            migrationFromEtcd = nil
            prepareMigrationToEtcd(from: journal)
        }
    }

    /// Stores the first records of a new cluster. A broker of a cluster goes on trying until etcd responds.
    private func bootstrap(_ completion: @escaping (Result<ControlThread, StartupError>) -> Void) {
        controllerEvents.bootstrap(isShared: cluster != nil) { [self] isStored in
            if isStored {
                FormatLevelLogger.logStart(with: image, settings: context.configuration.settings)
                followChanges()
                completion(.success(self))
            } else if cluster != nil {
                loop.schedule(after: .seconds(1)) { [self] in bootstrap(completion) }
            } else {
                completion(.failure(StartupError(.environment, "the metadata cannot be written")))
            }
        }
    }

    /// From now on logs each change and sends it to the shards. Called after the first records of a new cluster, which
    /// are not logged.
    private func followChanges() {
        proposals.follower.subscribe { [unowned self] delta in
            changeLog.record(delta, at: loop.now)
            FormatLevelLogger.log(delta)
            replicaEvents.apply(delta, nodeID: context.nodeID)
            publisher.publish(delta)
            isolation?.openIfCaughtUp()
            stalls?.update(delta.image)
            if !delta.changedBrokers.isEmpty { controllerEvents.drains.update(delta.image) }
            if let cluster { cluster.followChange() } else { reportDurable(delta.image) }
        }
        scheduleUpkeep()
        controllerEvents.keepRemovingExpiredTokens()
    }

    /// Makes a broker that was alone a member of its cluster. It goes on serving, with the registration that it has.
    private func join(_ store: ClusterStore) {
        let member = makeMember(store, kept: KeptReplicas())
        shareSettings()
        member.goOn()
    }

    /// Stores this broker's values of the settings that all brokers of a cluster need to have in common.
    private func shareSettings() {
        controllerEvents.bootstrap(isShared: true, hasGrown: true) { [self] isStored in
            if !isStored { loop.schedule(after: .seconds(1)) { [self] in shareSettings() } }
        }
    }

    private func move(to store: String?, isDryRun: Bool, _ reply: @escaping @Sendable (ControllerError?) -> Void) {
        // Where the metadata is now says nothing about where it will be.
        if (store == nil ? migrationToEtcd?.isUnderWay : migrationFromEtcd?.isUnderWay) == true {
            return reply(
                ControllerError(.invalidRequest, "the metadata is moving the other way: try again when that has ended"))
        }
        if let store {
            if let migrationToEtcd { return migrationToEtcd.begin(store, isDryRun: isDryRun, reply: reply) }
            reply(ControllerError(.invalidRequest, "this broker is a member of a cluster already"))
        } else {
            if let migrationFromEtcd { return migrationFromEtcd.begin(isDryRun: isDryRun, reply: reply) }
            reply(nil)
        }
    }

    package func receive(_ message: ControlMessage) {
        switch message {
        case .attach(let shards): publisher.shards = shards
        case .measure(let shards): metrics.start(shards)
        case .watch(let shards):
            contacts = shards
            controllerEvents.drains.shard = shards.first
            isolation = IsolationWatch(
                loop, shards, gate: context.gate, respondedAt: { [unowned self] in cluster?.etcdRespondedAt },
                isLeftBehind: { [unowned self] in cluster?.isLeftBehind ?? false })
            metadataLease = MetadataLease(
                loop, shards, metadataCurrentAt: { [unowned self] in cluster?.metadataCurrentAt ?? .distantFuture })
            stalls = StallWatch(context: context, loop: loop, shards: shards)
            disks.start(shards, isAlone: { [unowned self] in cluster == nil })
        case .publishStart(let done): publishStart(done)
        case .register(let endpoints, let done): register(endpoints, done)
        case .beginLeaving(let done):
            migrationToEtcd?.stop()
            migrationFromEtcd?.stop()
            if let cluster { cluster.beginLeaving(completion: done) } else { done() }
        case .leave(let done):
            controllerEvents.drains.end()
            if let cluster { cluster.leave(completion: done) } else { done() }
        case .close(let done): proposals.close(completion: done)
        case .decide(let body): body(controllerEvents)
        case .autoCreate(let names, let announcer, let reply):
            controllerEvents.autoCreate(names, announcer: announcer, reply)
        case .changeInSyncReplicas(let changes, let reply): controllerEvents.changeInSyncReplicas(changes, reply)
        case .leaveInSyncReplicas(let partitions): controllerEvents.leaveInSyncReplicas(partitions)
        case .producerIDs(let reply): controllerEvents.allocateProducerIDs(reply)
        case .move(let store, let isDryRun, let reply): move(to: store, isDryRun: isDryRun, reply)
        case .recover(let isDryRun, let reply):
            if let cluster { return cluster.recover(isDryRun: isDryRun, reply: reply) }
            reply(
                ControllerError(.invalidRequest, "there is nothing to recover: this broker is alone, and uses no etcd"))
        case .survey(let reply):
            if let cluster { cluster.survey(completion: reply) } else { reply(MembershipSurvey(isAlone: true)) }
        case .applied(let update): publisher.applied(update)
        case .metrics(let reply): collectMetrics(reply)
        }
    }

    private func register(_ endpoints: [BrokerEndpoint], _ done: @escaping @Sendable (StartupError?) -> Void) {
        if let cluster { return cluster.join(endpoints, completion: done) }
        controllerEvents.registerAlone(endpoints, context, storedAt: storedAt) { isStored in
            done(isStored ? nil : StartupError(.environment, "the broker could not be registered"))
        }
    }

    private func collectMetrics(_ reply: @escaping MetricsGatherer.Reply) {
        metrics.gather(
            describe: { [unowned self] in
                let report = ClusterReport(
                    nodeID: context.nodeID, image: image, hasStoreFailed: proposals.hasFailed,
                    minimums: InSyncMinimums(image, context: context), events: replicaEvents)
                let demotions = DemotionReport(
                    nodeID: context.nodeID, image: image,
                    health: context.status.health.report(of: context.nodeID, at: .current()))
                return MetricsSection { writer in
                    report.write(to: &writer)
                    demotions.write(to: &writer)
                }
            }, completion: reply)
    }

    private func publishStart(_ done: @escaping @Sendable () -> Void) {
        publisher.begin(proposals.follower.changeFromNothing)
        publisher.whenNewestIsApplied { [self] in waitForUnusedLeaderEpoch(completion: done) }
    }

    /// Only a single broker with topics takes epochs from the clock. Time spent opening the logs counts toward the wait.
    private func waitForUnusedLeaderEpoch(completion: @escaping () -> Void) {
        guard cluster == nil, image.topics.count > 0 else { return completion() }
        guard let wait = LeaderEpoch.timeUntilUnused(lockedAt: lockedAt, now: loop.wallTime) else {
            return completion()
        }
        loop.schedule(after: wait) { [self] in waitForUnusedLeaderEpoch(completion: completion) }
    }

    /// Writes a snapshot when one is due, even if no messages arrive.
    private func scheduleUpkeep() {
        loop.schedule(after: .seconds(1)) { [self] in
            proposals.writeSnapshotIfDue()
            changeLog.settle(at: loop.now)
            scheduleUpkeep()
        }
    }
}
