import MartletBrokerCore
import MartletBytes
import MartletConfiguration
import MartletEtcdStore
import MartletLogging
import MartletMetadata
import MartletRuntime

/// A broker's duties in its cluster: fencing dead brokers, and background maintenance.
final class ClusterMaintenance {
    /// The time between two looks at the leases.
    private static let lookInterval = Interval.milliseconds(500)
    private static let upkeepInterval = Interval.seconds(1)

    private let context: BrokerContext
    private let loop: EventLoop
    private let etcd: any EtcdClient
    private let keys: LivenessKeys
    private let controllerEvents: ControllerEventManager
    private let image: () -> ClusterImage
    private let log = Logger(label: "cluster")
    private var judge: LeaseExpiryMonitor
    private var scheduler: MaintenanceScheduler
    /// Brokers that have to be fenced. While there are any, a decision is under way.
    private var dead: [NodeID: BrokerEpoch] = [:]
    /// Brokers whose death has been logged, and that are not fenced yet.
    private var announced: [NodeID: BrokerEpoch] = [:]
    private var lastBalance: MonotonicTime
    /// The last metadata in which there was nothing to do. Looking again would take time for each partition.
    private var settledPosition: MetadataPosition?
    private var isEnded = false
    private(set) var etcdRespondedAt: MonotonicTime?
    /// Whether this broker has a connection to every active one.
    var reachesAll: () -> Bool = { true }

    /// - Parameter image: the metadata as it is now.
    init(
        context: BrokerContext, loop: EventLoop, etcd: any EtcdClient, keys: LivenessKeys,
        controllerEvents: ControllerEventManager,
        image: @escaping () -> ClusterImage
    ) {
        self.context = context
        self.loop = loop
        self.etcd = etcd
        self.keys = keys
        self.controllerEvents = controllerEvents
        self.image = image
        judge = LeaseExpiryMonitor(nodeID: context.nodeID, lease: Interval.seconds(Int64(OwnLease.seconds)))
        scheduler = MaintenanceScheduler(nodeID: context.nodeID)
        lastBalance = loop.now
    }

    func start() {
        look()
        repeatUpkeep()
    }

    func end() {
        isEnded = true
        etcdRespondedAt = nil
    }

    // MARK: Dead brokers

    private func look() {
        guard !isEnded else { return }
        readAlive { [weak self] alive in
            guard let self, !isEnded else { return }
            if let alive {
                etcdRespondedAt = loop.now
                expireLeases(alive)
            }
            loop.schedule(after: ClusterMaintenance.lookInterval) { [weak self] in self?.look() }
        }
    }

    /// - Parameter completion: gets the brokers that have a lease; nil if etcd does not respond.
    private func readAlive(completion: @escaping (Set<NodeID>?) -> Void) {
        etcd.run(EtcdTransaction([.read(keys.alive, namesOnly: true)])) { [keys] result in
            guard case .success(let response) = result else { return completion(nil) }
            completion(Set((response.reads.first ?? []).compactMap { keys.broker($0.key) }))
        }
    }

    private func expireLeases(_ alive: Set<NodeID>) {
        announced = announced.filter { isUnfenced($0.key, $0.value) }
        let unfenced = image().brokers.values.filter { !$0.isFenced }
        let late = judge.update(
            alive: alive, unfenced: Dictionary(uniqueKeysWithValues: unfenced.map { ($0.id, $0.epoch) }),
            now: loop.now)
        if !late.isEmpty { confirm(late) }
    }

    /// Fences the brokers that still have no lease: one may have come back since the last look.
    private func confirm(_ late: [NodeID: BrokerEpoch]) {
        readAlive { [weak self] alive in
            guard let self, let alive else { return }
            fence(late.filter { !alive.contains($0.key) }, because: "its lease has ended")
        }
    }

    /// Fences brokers that are dead.
    func fence(_ brokers: [NodeID: BrokerEpoch], because reason: String) {
        let newlyDead = brokers.filter { dead[$0.key] != $0.value && isUnfenced($0.key, $0.value) }
        guard !isEnded, !newlyDead.isEmpty else { return }
        for id in newlyDead.keys.sorted() where announced[id] != newlyDead[id] {
            announced[id] = newlyDead[id]
            log.warning(
                "a broker is dead: others take over its partitions",
                metadata: ["broker": .init(id.rawValue), "reason": "\(reason)"])
        }
        let isUnderWay = !dead.isEmpty
        dead.merge(newlyDead) { $1 }
        if !isUnderWay { proposeFence() }
    }

    private func isUnfenced(_ id: NodeID, _ epoch: BrokerEpoch) -> Bool {
        image().brokers[id].map { $0.epoch == epoch && !$0.isFenced } ?? false
    }

    private func proposeFence() {
        var decided: [NodeID: BrokerEpoch] = [:]
        controllerEvents.fence({ [self] in
            decided = dead
            return dead
        }) { [self] _ in
            // If the decision was not stored, the dead brokers are detected again.
            dead = dead.filter { decided[$0.key] != $0.value }
            if !dead.isEmpty { proposeFence() }
        }
    }

    // MARK: Upkeep

    private func repeatUpkeep() {
        loop.schedule(after: ClusterMaintenance.upkeepInterval) { [weak self] in
            guard let self, !isEnded else { return }
            upkeep()
            repeatUpkeep()
        }
    }

    private func upkeep() {
        let image = image()
        let now = loop.now
        // A broker that replicates from others but is unreachable itself must not become a leader.
        let balances = now - lastBalance >= .milliseconds(context.configuration.leaderBalanceInterval) && reachesAll()
        if balances { lastBalance = now }
        guard balances || image.position != settledPosition else { return }
        controllerEvents.upkeep(of: image, balancesLeaders: balances) { isUndone in
            settledPosition = isUndone ? nil : image.position
            return scheduler.isDue(
                isUndone: isUndone, active: image.brokers.values.lazy.filter(\.isActive).map(\.id), now: now)
        }
    }
}
