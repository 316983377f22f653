import MartletBrokerCore
import MartletBytes
import MartletController
import MartletEtcdGateway
import MartletEtcdStore
import MartletKafkaProtocol
import MartletLogging
import MartletMetadata
import MartletRestartSafety
import MartletRuntime

/// The parts that make a broker a member of a cluster.
final class ClusterMember {
    /// How long a stop waits for each of its steps, and a survey for the log. Others notice the end of this broker anyway.
    private static let stepTimeout = Interval.seconds(3)

    private let context: BrokerContext
    private let loop: EventLoop
    private let store: ClusterStore
    private let membership: Membership
    private let drains: LeaderDrains
    private let neighbours: FailureDetector
    private let care: ClusterMaintenance
    private let healthMonitor: HealthMonitor
    private let writeMarker: WriteMarker
    /// nil for a simulated etcd, which has no members.
    private let etcdMonitor: EtcdMonitor?
    /// When etcd last responded; nil before and after the broker's membership.
    var etcdRespondedAt: MonotonicTime? { care.etcdRespondedAt }
    /// Whether the others go on without this broker, by metadata that it has not read.
    var isLeftBehind: Bool { neighbours.haveMovedOn(from: store.follower.image) }
    /// The latest time at which this broker is known to have had every acknowledged change of the metadata.
    ///
    /// Only brokers make changes. So while etcd is away, the other brokers together can confirm that too.
    var metadataCurrentAt: MonotonicTime {
        max(store.metadataLog.currentAt, neighbours.confirmationTime(of: store.follower.image))
    }

    /// - Parameters:
    ///   - kept: what the log directories still have of the last run.
    ///   - doubted: gets the brokers whose processes may have ended a moment ago, whenever these are others.
    init(
        context: BrokerContext, loop: EventLoop, store: ClusterStore, controllerEvents: ControllerEventManager,
        kept: KeptReplicas, disks: DiskWatch, leaseStandby: LeaseStandby,
        doubted: @escaping (Set<NodeID>) -> Void
    ) {
        self.context = context
        self.loop = loop
        self.store = store
        drains = controllerEvents.drains
        let etcd = store.etcd
        let keys = LivenessKeys(prefix: store.prefix)
        etcdMonitor = (etcd as? EtcdGateway).map { EtcdMonitor($0, key: keys.alive(context.nodeID)) }
        let lease = OwnLease(
            etcd, EventLoopTimers(loop), key: keys.alive(context.nodeID),
            value: Array(context.incarnationID.description.utf8))
        lease.onChange = { [makeClient = store.makeClient] id in
            leaseStandby.guardLease(id.map { LeaseStandby.Lease(id: $0, makeClient: makeClient) })
        }
        membership = Membership(
            context: context, loop: loop, etcd: etcd, keys: keys, lease: lease, controllerEvents: controllerEvents,
            markKey: WriteMark.key(of: context.nodeID, under: store.prefix), kept: kept)
        writeMarker = WriteMarker(context: context, loop: loop, store: store)
        let care = ClusterMaintenance(
            context: context, loop: loop, etcd: etcd, keys: keys, controllerEvents: controllerEvents
        ) { [unowned store] in
            store.follower.image
        }
        self.care = care
        neighbours = FailureDetector(
            context: context, loop: loop, etcd: etcd, keys: keys, lease: lease,
            died: { [unowned care] peer in
                care.fence([peer.id: peer.epoch], because: "two brokers find that its process has ended")
            }, doubted: doubted)
        healthMonitor = HealthMonitor(
            context: context, loop: loop, peers: neighbours, disks: disks, controllerEvents: controllerEvents,
            image: { [unowned store] in store.follower.image })
        healthMonitor.onWrites = writeMarker.noteWrites
        care.reachesAll = { [unowned neighbours] in neighbours.reachesAll }
        store.onStop = { problem in
            // As long as this broker kept its lease, no other broker would lead its partitions.
            if case .aheadOfRecovery = problem { context.status.fail(StartupError(.identity, "\(problem)")) }
        }
        store.copies.update()
    }

    /// - Parameter completion: gets the reason if the broker cannot join.
    func join(_ endpoints: [BrokerEndpoint], completion: @escaping (StartupError?) -> Void) {
        membership.join(endpoints) { [self] error in
            if error == nil { begin() }
            completion(error)
        }
    }

    /// Joins with the registration that the broker got when it was alone.
    func goOn() {
        guard let registration = store.follower.image.brokers[context.nodeID]?.registration else { return }
        membership.goOn(registration) { [self] _ in begin() }
    }

    private func begin() {
        let image = store.follower.image
        Logger(label: "cluster").info(
            store.isFounded ? "founded a new cluster" : "joined the cluster",
            metadata: [
                "cluster": "\(store.name)", "brokers": .init(image.brokers.count),
                "epoch": .init(membership.epoch.rawValue),
            ])
        neighbours.update(image)
        care.start()
        healthMonitor.start()
        writeMarker.start()
        store.fence?.watch(
            ownEpoch: { [store] in store.follower.image.position.controllerEpoch }, onFenced: context.status.fail)
    }

    /// Follows a change of the metadata. What comes of it is done later, when the change has been applied everywhere in this
    /// thread.
    func followChange() {
        loop.perform { [self] in
            let image = store.follower.image
            store.copies.update()
            membership.handle(image)
            if membership.isServing { neighbours.update(image) }
        }
    }

    /// Polls the members of etcd, and then reads the metadata log to its end. Without that read:
    ///
    /// 1. etcd is emptied and started again. All its members work.
    /// 2. The brokers report the loss only after several looks at the log.
    /// 3. Meanwhile a check says yes, and the broker that is stopped cannot start again.
    func survey(completion: @escaping (MembershipSurvey) -> Void) {
        guard let etcdMonitor else { return completion(MembershipSurvey()) }
        etcdMonitor.poll { [self] members in
            var survey = MembershipSurvey()
            survey.etcdMembers = members
            survey.refusingBrokers = neighbours.refusingBrokers
            guard members.hasMajority, store.metadataLog.problem == nil else { return completion(survey) }
            survey.isMetadataInDoubt = true
            let catchUp = { [store] (done: @escaping () -> Void) in
                store.metadataLog.catchUp {
                    survey.isMetadataInDoubt = false
                    done()
                }
            }
            briefly(catchUp) { completion(survey) }
        }
    }

    /// Stores this broker's metadata in an etcd that has lost it. `reply` gets the reason if that is not done.
    func recover(isDryRun: Bool, reply: @escaping (ControllerError?) -> Void) {
        let image = store.follower.image
        store.metadataLog.recover(from: image, clusterID: context.identity.id, isDryRun: isDryRun) { problem in
            if problem == nil, !isDryRun {
                Logger(label: "cluster").warning(
                    "the metadata log in etcd begins anew, with the metadata of this broker",
                    metadata: ["record": .init(image.position.offset)])
            }
            reply(problem.map { ControllerError(.invalidRequest, "\($0)") })
        }
    }

    /// Lets other brokers lead, as far as they can. To be called before this broker's connections end.
    func beginLeaving(completion: @escaping () -> Void) {
        care.end()
        healthMonitor.end()
        writeMarker.end()
        store.fence?.end()
        store.metadataLog.hurry()
        // The time that the leaders take to drain does not count.
        let latestDrain = loop.now + LeaderDrains.timeout + LeaderDrains.responseTimeout
        briefly(membership.beginLeaving, countingFrom: { [drains] in min(drains.activeAt, latestDrain) }, completion)
    }

    /// Leaves the cluster. To be called when this broker's connections have ended.
    func leave(completion: @escaping () -> Void) {
        neighbours.close()
        briefly(membership.leave) { [self] in
            if context.status.troubles.contains(.metadataUnavailable) {
                Logger(label: "cluster").warning(
                    "etcd cannot be used: this broker stops without telling the others, which notice it by themselves"
                )
            }
            briefly(store.copies.finish, completion)
        }
    }

    /// Ends the membership of the last broker, which goes on alone.
    func dissolve() {
        care.end()
        healthMonitor.end()
        writeMarker.end()
        store.fence?.end()
        neighbours.close()
        membership.dissolve()
        context.status.health.referenceClock.reset()
    }

    /// - Parameter start: a later time than now, if the timeout is to count from then on.
    private func briefly(
        _ step: (@escaping () -> Void) -> Void, countingFrom start: @escaping () -> MonotonicTime = { .distantPast },
        _ completion: @escaping () -> Void
    ) {
        var isDone = false
        let finish = {
            if !isDone { completion() }
            isDone = true
        }
        step(finish)
        timeOut(at: loop.now + ClusterMember.stepTimeout, countingFrom: start, finish)
    }

    private func timeOut(
        at deadline: MonotonicTime, countingFrom start: @escaping () -> MonotonicTime, _ finish: @escaping () -> Void
    ) {
        loop.schedule(at: deadline) { [self] in
            let extended = start() + ClusterMember.stepTimeout
            if extended > deadline { timeOut(at: extended, countingFrom: start, finish) } else { finish() }
        }
    }
}
