import MartletBrokerCore
import MartletBrokerHealth
import MartletBytes
import MartletConfiguration
import MartletEtcdStore
import MartletKafkaConnections
import MartletLogging
import MartletMetadata
import MartletRuntime

/// Watches the other brokers of the cluster by connections. If one cannot be reached any more, this broker says so in etcd;
/// when a second broker says the same, the process of that broker has ended.
final class FailureDetector {
    /// Alone a broker may be wrong: a firewall refuses connections as well.
    private static let witnesses = 2

    /// Runs when another broker has sent a suspicious report of its health.
    var onSuspiciousReport: () -> Void = {}
    private let context: BrokerContext
    private let loop: EventLoop
    private let etcd: any EtcdClient
    private let keys: LivenessKeys
    private let lease: OwnLease
    private let died: (PeerLink.Peer) -> Void
    private let doubted: (Set<NodeID>) -> Void
    private var inDoubt: Set<NodeID> = []
    /// These are never in doubt. Their partitions have moved already, and one with a blocked shard closes each new connection.
    private var demoted: Set<NodeID> = []
    private var links: [NodeID: PeerLink] = [:]
    /// The brokers against which this one has a key in etcd. Such a key would last as long as this broker's lease.
    private var suspected: [PeerLink.Peer] = []
    private lazy var securer = LinkSecurer(context.interBroker.links, on: loop, pool: context.loginPool)
    private let log = Logger(label: "cluster")

    /// - Parameters:
    ///   - lease: ends what this broker says about others if it dies itself.
    ///   - died: gets each broker whose process has ended, perhaps several times.
    ///   - doubted: gets the brokers whose processes may have ended a moment ago, whenever these are others.
    init(
        context: BrokerContext, loop: EventLoop, etcd: any EtcdClient, keys: LivenessKeys, lease: OwnLease,
        died: @escaping (PeerLink.Peer) -> Void, doubted: @escaping (Set<NodeID>) -> Void
    ) {
        self.context = context
        self.loop = loop
        self.etcd = etcd
        self.keys = keys
        self.lease = lease
        self.died = died
        self.doubted = doubted
    }

    /// Connects to all brokers that are active now, and leaves the others.
    func update(_ image: ClusterImage) {
        let others = image.brokers.values.filter { $0.isActive && $0.id != context.nodeID }
        demoted = Set(others.filter { $0.demotion != nil }.map(\.id))
        links.connect(to: others, listener: context.configuration.interBrokerListener) { peer in
            let link = PeerLink(
                to: peer, from: context.nodeID, in: context.identity, on: loop, securer,
                judged: { [weak self] in self?.handle($0, of: peer) }, doubted: { [weak self] in self?.publishDoubts() }
            )
            link.onSuspiciousReport = { [weak self] in self?.onSuspiciousReport() }
            return link
        }
        for peer in suspected where links[peer.id]?.peer != peer { withdrawSuspicion(of: peer) }
        publishDoubts()
    }

    /// Asks each broker for its view. Without these requests, a firewall that begins to reject packets would go unnoticed.
    func poll() {
        for link in sortedLinks { link.poll() }
    }

    /// What is known of the health of the other active brokers.
    var observations: [PeerObservation] { sortedLinks.map(\.observation) }

    private var sortedLinks: [PeerLink] { links.values.sorted { $0.peer.id < $1.peer.id } }

    /// The active brokers whose machines refuse connections to their ports.
    var refusingBrokers: Set<NodeID> { Set(links.filter(\.value.isRefusing).keys) }

    /// Whether there is a connection to every active broker.
    var reachesAll: Bool { links.values.allSatisfy(\.isOpen) }

    /// Whether another broker has newer metadata than `image`, in which this broker is fenced. Newer metadata alone proves nothing:
    /// etcd may have gone away for all before this broker has read the last change.
    func haveMovedOn(from image: ClusterImage) -> Bool {
        links.values.compactMap(\.view).contains { view in
            view.endOffset > image.position.offset + 1 && !view.unfenced.contains(context.nodeID)
        }
    }

    /// When all other active brokers last confirmed that `image` has every change that they have.
    ///
    /// It is the distant past if one of them has newer metadata or has yet to respond, and if this is the only broker.
    func confirmationTime(of image: ClusterImage) -> MonotonicTime {
        let times = links.values.map { link -> MonotonicTime in
            guard let view = link.view, view.endOffset <= image.position.offset + 1 else { return .distantPast }
            return link.viewRequestedAt
        }
        return times.min() ?? .distantPast
    }

    private func publishDoubts() {
        let now = Set(links.filter(\.value.isInDoubt).keys).subtracting(demoted)
        if now != inDoubt { doubted(now) }
        inDoubt = now
    }

    func close() {
        for link in links.values { link.close() }
        links = [:]
        publishDoubts()
    }

    private func suspicionKey(of peer: PeerLink.Peer) -> String {
        keys.suspicion(of: peer.id, peer.epoch, by: context.nodeID)
    }

    /// After a failure, the next `update` that finds the broker gone tries again.
    private func withdrawSuspicion(of peer: PeerLink.Peer) {
        suspected.removeAll { $0 == peer }
        etcd.run(EtcdTransaction([.delete(EtcdKeys(suspicionKey(of: peer)))])) { [weak self] result in
            if case .failure = result { self?.noteSuspicion(of: peer) }
        }
    }

    private func noteSuspicion(of peer: PeerLink.Peer) {
        if !suspected.contains(peer) { suspected.append(peer) }
    }

    private func handle(_ judgement: PeerHealth.Judgement, of peer: PeerLink.Peer) {
        switch judgement {
        case .cleared: withdrawSuspicion(of: peer)
        case .unreachable:
            etcd.run(EtcdTransaction([.read(keys.suspicions(of: peer.id, peer.epoch))])) { [weak self] result in
                guard let self, case .success(let response) = result else { return }
                if response.reads.first?.isEmpty == false { died(peer) }
            }
        case .suspicious:
            // Without a lease of its own this broker may be the one that is cut off.
            guard let lease = lease.id else { return }
            log.info(
                "another broker refuses connections",
                metadata: ["broker": .init(peer.id.rawValue), "address": "\(peer.address)"])
            let key = suspicionKey(of: peer)
            let others = keys.suspicions(of: peer.id, peer.epoch)
            etcd.run(EtcdTransaction([.put(key: key, value: [], lease: lease), .read(others)])) { [weak self] result in
                self?.noteSuspicion(of: peer)
                guard let self, case .success(let response) = result else { return }
                if response.reads.first?.count ?? 0 >= FailureDetector.witnesses { died(peer) }
            }
        }
    }
}
