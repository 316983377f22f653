import MartletBrokerCore
import MartletBytes
import MartletConfiguration
import MartletController
import MartletEtcdStore
import MartletKafkaProtocol
import MartletLogging
import MartletMetadata
import MartletPartitions
import MartletRuntime

/// This broker's place in its cluster.
///
/// | it is | until |
/// |---|---|
/// | outside | `join` is called: `joining` |
/// | joining: registered, but fenced | its lease has begun, and it is unfenced: `serving` |
/// | serving | others have fenced it: `joining`; another process has its id: `ended`; it stops: `leaving` |
/// | leaving: it leads nothing where others can | `leave` is called: `ended` |
/// | ended | – |
final class Membership {
    private enum State {
        case outside, joining, serving, leaving, ended
    }

    /// Another process with this broker's id may be one that was killed a moment ago. Its lease ends within this time.
    private static let registrationTimeout = Interval.seconds(3 * Int64(OwnLease.seconds))
    private static let pause = Interval.milliseconds(500)

    private let context: BrokerContext
    private let loop: EventLoop
    private let etcd: any EtcdClient
    private let keys: LivenessKeys
    private let controllerEvents: ControllerEventManager
    private let lease: OwnLease
    private let markKey: String
    private var kept: KeptReplicas
    private let log = Logger(label: "cluster")
    private var state = State.outside
    private var endpoints: [BrokerEndpoint] = []
    /// Called once with the outcome of the first registration.
    private var joined: ((StartupError?) -> Void)?
    /// When the present attempt to join has begun.
    private var joiningSince = MonotonicTime.zero
    private var hasServed = false
    /// Why the registration has to wait, as it was last logged.
    private var awaited: String?
    /// This broker's newest registration.
    private(set) var epoch = BrokerEpoch.unknown

    var isServing: Bool { state == .serving }

    /// - Parameters:
    ///   - markKey: the key of this broker's `WriteMark`.
    ///   - kept: what the log directories still have of the last run.
    init(
        context: BrokerContext, loop: EventLoop, etcd: any EtcdClient, keys: LivenessKeys, lease: OwnLease,
        controllerEvents: ControllerEventManager, markKey: String, kept: KeptReplicas
    ) {
        self.context = context
        self.loop = loop
        self.etcd = etcd
        self.keys = keys
        self.lease = lease
        self.controllerEvents = controllerEvents
        self.markKey = markKey
        self.kept = kept
    }

    // MARK: Joining

    /// Registers the broker, and lets it serve. Waits while etcd is unreachable.
    ///
    /// - Parameter completion: gets the reason if the broker cannot join.
    func join(_ endpoints: [BrokerEndpoint], completion: @escaping (StartupError?) -> Void) {
        self.endpoints = endpoints
        joined = completion
        begin()
    }

    /// Lets a broker serve on that was alone until now.
    func goOn(_ registration: BrokerRegistrationRecord, completion: @escaping (StartupError?) -> Void) {
        endpoints = registration.endpoints
        epoch = registration.brokerEpoch
        joined = completion
        hasServed = true
        state = .joining
        joiningSince = loop.now
        lease.keep { [self] in unfence() }
    }

    private func begin() {
        state = .joining
        joiningSince = loop.now
        register()
    }

    private func again() {
        loop.schedule(after: Membership.pause) { [weak self] in if self?.state == .joining { self?.register() } }
    }

    private func register() {
        let own = EtcdTransaction([.read(EtcdKeys(keys.alive(context.nodeID))), .read(EtcdKeys(markKey))])
        etcd.run(own) { [self] result in
            guard state == .joining else { return }
            guard case .success(let response) = result else { return again() }
            if !hasServed, let mark = response.reads.dropFirst().first?.first { compareDirectories(with: mark) }
            let holder = response.reads.first?.first?.value
            register(isPreviousAlive: holder != nil && holder != Array(context.incarnationID.description.utf8))
        }
    }

    private func compareDirectories(with published: EtcdValue) {
        guard let mark = WriteMark(String(decoding: published.value, as: UTF8.self)) else { return }
        let setBack = kept.removeDirectories(setBackFrom: mark)
        for directory in context.directories where setBack.contains(directory.id) {
            log.warning(
                "a log directory was set back to an earlier time: its replicas have to catch up before they lead",
                metadata: ["directory": "\(directory.path)"])
        }
    }

    private func register(isPreviousAlive: Bool) {
        var registration = BrokerRegistration(
            brokerId: context.nodeID, incarnationId: context.incarnationID, endpoints: endpoints,
            rack: context.configuration.rack, logDirectories: context.directories.map(\.id))
        registration.isFenced = true
        registration.isPreviousAlive = isPreviousAlive
        // A broker that was fenced while it was running has lost nothing.
        if !hasServed {
            registration.keepsReplicas = kept.complete
            registration.keepsSyncedReplicas = kept.synced
            registration.lostReplicas = kept.lost
            registration.needsOtherLeaders = !context.configuration.acceptsLostDirectories
        }
        controllerEvents.register(registration) { [self] result in
            guard state == .joining else { return }
            switch result {
            case .success(let epoch):
                self.epoch = epoch
                lease.keep { [self] in unfence() }
            case .failure(let error): handle(error)
            case nil: again()
            }
        }
    }

    private func handle(_ refusal: ControllerError) {
        let reason = refusal.message ?? "\(refusal.code)"
        if refusal.code == .duplicateBrokerRegistration, loop.now - joiningSince < Membership.registrationTimeout {
            log.warning("waiting for the end of another broker with this id", metadata: ["reason": "\(reason)"])
            return again()
        }
        if refusal.code == .leaderNotAvailable {
            if exchange(&awaited, with: reason) != reason {
                log.warning(VolumeReplacement.waiting, metadata: ["reason": "\(reason)"])
            }
            return again()
        }
        end(because: "the broker \(context.nodeID) cannot join its cluster: \(reason)")
    }

    private func unfence() {
        guard state == .joining else { return }
        controllerEvents.unfence(context.nodeID, epoch) { [self] isRegistered in
            guard state == .joining else { return }
            // The registration may have been replaced.
            guard isRegistered == true else { return again() }
            state = .serving
            hasServed = true
            if joined == nil { log.info("joined the cluster again", metadata: ["epoch": .init(epoch.rawValue)]) }
            let joined = joined
            self.joined = nil
            joined?(nil)
        }
    }

    /// Follows what others decide about this broker.
    func handle(_ image: ClusterImage) {
        guard state == .serving || state == .joining && hasServed else { return }
        let own = image.brokers[context.nodeID]
        if let own, own.registration.incarnationId != context.incarnationID {
            return end(
                because: "another process has registered as broker \(context.nodeID): each needs its own node.id")
        }
        guard state == .serving, own?.isFenced ?? true else { return }
        log.warning("others took this broker for dead: it joins the cluster again")
        begin()
    }

    /// Ends the broker: it cannot be a member of the cluster.
    private func end(because reason: String) {
        state = .ended
        lease.end()
        let error = StartupError(.identity, reason)
        if let joined { joined(error) } else { context.status.fail(error) }
        joined = nil
    }

    // MARK: Leaving

    /// There is no cluster any more.
    func dissolve() {
        state = .ended
        lease.end()
    }

    /// Lets other brokers lead.
    func beginLeaving(completion: @escaping () -> Void) {
        guard state == .serving else { return completion() }
        state = .leaving
        controllerEvents.beginStop(of: context.nodeID, epoch) { _ in completion() }
    }

    func leave(completion: @escaping () -> Void) {
        guard state == .leaving else {
            state = .ended
            lease.end()
            return completion()
        }
        state = .ended
        controllerEvents.fence({ [self] in [context.nodeID: epoch] }) { [self] _ in
            lease.end()
            completion()
        }
    }
}
