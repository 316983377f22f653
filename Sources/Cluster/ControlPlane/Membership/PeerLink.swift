import MartletBrokerCore
import MartletBrokerHealth
import MartletBytes
import MartletKafkaConnections
import MartletLogging
import MartletMetadata
import MartletRuntime

/// A connection to another broker that shows when that broker's process ends, when its machine refuses to talk, and what it knows of
/// the cluster and of its own health. The owner has to call `poll` regularly.
final class PeerLink {
    /// The broker as it is registered. Another registration needs another link.
    struct Peer: Equatable {
        let id: NodeID
        let epoch: BrokerEpoch
        let incarnation: UUID
        let address: HostPort

        /// - Parameter listener: the name of the listener for connections between brokers.
        init?(_ broker: BrokerImage, listener: String?) {
            let endpoint = listener.flatMap(broker.endpoint) ?? broker.registration.endpoints.first
            guard let endpoint else { return nil }
            id = broker.id
            epoch = broker.epoch
            incarnation = broker.registration.incarnationId
            address = HostPort(host: endpoint.host, port: endpoint.port)
        }
    }

    /// The first request of a connection makes sure that it has reached this broker of this cluster.
    private enum IdentityCheck {
        case due, sent, passed
    }

    private static let connectTimeout = Interval.seconds(2)
    /// A connection without a response for this long is replaced. After an outage of the network, TCP may wait minutes before it
    /// sends again.
    private static let responseTimeout = Interval.seconds(5)
    /// For how long after its request a report is recent.
    private static let reportLifetime = Interval.milliseconds(1_500)
    /// A broker that has closed this many connections in a row without a response takes none: further attempts come after a pause.
    private static let hastyAttempts = 3

    let peer: Peer
    /// The broker's newest response.
    private(set) var view: PeerView?
    /// Runs after a response whose report is suspicious.
    var onSuspiciousReport: () -> Void = {}
    /// When `view` was requested.
    private(set) var viewRequestedAt = MonotonicTime.distantPast
    /// When the request was sent that has no response yet.
    private var requestedAt: MonotonicTime?
    /// The first `poll` since the newest response. Unlike `requestedAt`, it lasts over the loss of a connection.
    private var awaitedSince: MonotonicTime?
    private var hasResponded = false
    private var identityCheck = IdentityCheck.due
    /// How many connections were lost since the newest response.
    private var losses = 0
    private let loop: EventLoop
    /// Nil if this broker does not know its cluster's id yet.
    private let expectedBroker: BrokerIdentity?
    private let securer: LinkSecurer
    private let clientID: String
    private let judged: (PeerHealth.Judgement) -> Void
    private let doubted: () -> Void
    private var health = PeerHealth()
    /// Whether the broker's process may have ended a moment ago.
    var isInDoubt: Bool { health.isInDoubt }
    var isRefusing: Bool { health.isRefusing }
    /// Where the last attempt went to. The first attempt after a loss goes there without a lookup, which would take time. It is also
    /// used if a lookup fails, since the name of a broker may end with its process.
    private var address: SocketAddress?
    private var attempt: ConnectionAttempt?
    private var connection: SecuredLink?
    /// Why TLS or the login has failed since the newest response.
    private var refusal: String?
    private var isClosed = false
    /// Whether the broker can be reached.
    var isOpen: Bool { connection != nil }
    /// `view`, if it has come over the connection that is open now.
    var currentView: PeerView? { isOpen && losses == 0 && refusal == nil ? view : nil }

    /// - Parameters:
    ///   - judged: gets what the connection shows about the broker.
    ///   - doubted: runs when `isInDoubt` has changed.
    init(
        to peer: Peer, from nodeID: NodeID, in cluster: ClusterIdentity, on loop: EventLoop, _ securer: LinkSecurer,
        judged: @escaping (PeerHealth.Judgement) -> Void, doubted: @escaping () -> Void
    ) {
        self.peer = peer
        self.loop = loop
        expectedBroker = cluster.broker(peer.id, incarnation: peer.incarnation)
        self.securer = securer
        self.judged = judged
        self.doubted = doubted
        clientID = "broker-\(nodeID)-watch"
    }

    func open() {
        guard !isClosed else { return }
        HostResolver.shared.resolve(peer.address, on: loop) { [self] resolution in
            address = (try? resolution.get().first) ?? address
            if let address { connect(to: address) } else { handle(.failed) }
        }
    }

    func close() {
        isClosed = true
        attempt?.cancel()
        attempt = nil
        connection?.close()
        connection = nil
    }

    private func connect(to address: SocketAddress) {
        guard !isClosed else { return }
        var options = ConnectionOptions()
        options.secureTransport = securer.secureTransport(for: peer.address.host)
        options.idleTimeout = nil
        attempt = loop.connect(to: address, timeout: PeerLink.connectTimeout, options: options) { [weak self] result in
            guard let self else { return nil }
            attempt = nil
            switch result {
            case .success(let connection):
                let link = SecuredLink(connection, securer, host: peer.address.host, handler: self)
                self.connection = link
                handle(.opened)
                return FrameForwarder(to: link)
            case .failure(let error):
                if !error.isRefused { self.address = nil }
                handle(error.isRefused ? .refused : .failed)
                return nil
            }
        }
    }

    /// Asks the broker for its view, unless a request is under way.
    func poll() {
        if awaitedSince == nil { awaitedSince = loop.now }
        guard let requestedAt else { return request() }
        if loop.now - requestedAt >= PeerLink.responseTimeout { reconnect() }
    }

    var observation: PeerObservation {
        let isRecent = loop.now - viewRequestedAt < PeerLink.reportLifetime
        return PeerObservation(
            id: peer.id, epoch: peer.epoch, silence: awaitedSince.map { loop.now - $0 } ?? .zero,
            hasResponded: hasResponded, report: isRecent ? view?.health : nil)
    }

    /// Gives up the connection, and resolves the name again.
    private func reconnect() {
        connection?.close()
        address = nil
        losses += 1
        connectionEnded(.failed)
    }

    private func connectionEnded(_ event: PeerHealth.Event) {
        connection = nil
        requestedAt = nil
        identityCheck = .due
        handle(event)
    }

    private func request() {
        guard let connection else { return }
        requestedAt = loop.now
        var writer = ByteWriter()
        if let expectedBroker, identityCheck == .due {
            expectedBroker.writeCheck(clientID: clientID, into: &writer)
            identityCheck = .sent
        }
        PeerView.writeRequest(clientID: clientID, into: &writer)
        connection.send(writer)
    }

    private func handle(_ event: PeerHealth.Event) {
        let wasInDoubt = isInDoubt
        let reaction = health.handle(event)
        if isInDoubt != wasInDoubt { doubted() }
        if var wait = reaction.connectAfter {
            if losses > PeerLink.hastyAttempts { wait = max(wait, PeerHealth.shortestWait) }
            if refusal != nil { wait = PeerHealth.longestWait }
            if wait == .zero, let address {
                connect(to: address)
            } else {
                loop.schedule(after: wait) { [weak self] in self?.open() }
            }
        }
        if let judgement = reaction.judgement { judged(judgement) }
    }
}

extension PeerLink: ClientLinkHandler {
    func linkOpened() { if requestedAt == nil { request() } }

    func linkReceived(_ frame: UnsafeMutableRawBufferPointer) {
        if identityCheck == .sent {
            identityCheck = .passed
            // The name has led to another broker, as when pods have exchanged their addresses.
            if BrokerIdentity.isMismatch(response: UnsafeRawBufferPointer(frame)) { reconnect() }
            return
        }
        let response = PeerView(response: UnsafeRawBufferPointer(frame))
        let requestTime = requestedAt
        requestedAt = nil
        // An error is a sign of life too.
        awaitedSince = nil
        hasResponded = true
        guard let response, let requestTime else { return }
        view = response
        viewRequestedAt = requestTime
        losses = 0
        refusal = nil
        if response.health?.isSuspicious == true { onSuspiciousReport() }
    }

    func linkClosed(_ reason: String) {
        losses += 1
        connectionEnded(.closed)
    }

    func linkRefused(_ reason: String) {
        if reason != refusal {
            Logger(label: "cluster").error(
                "there is no secure connection to another broker",
                metadata: ["broker": .init(peer.id.rawValue), "address": "\(peer.address)", "reason": "\(reason)"])
        }
        refusal = reason
        // The certificate may be that of another broker.
        address = nil
        connectionEnded(.failed)
    }
}

extension [NodeID: PeerLink] {
    /// Opens a link to each of the brokers that has none for its present registration, and closes all others.
    mutating func connect(to brokers: [BrokerImage], listener: String?, makeLink: (PeerLink.Peer) -> PeerLink) {
        var peers: [NodeID: PeerLink.Peer] = [:]
        for broker in brokers { peers[broker.id] = PeerLink.Peer(broker, listener: listener) }
        for (id, link) in self where peers[id] != link.peer {
            link.close()
            self[id] = nil
        }
        for (id, peer) in peers where self[id] == nil {
            self[id] = makeLink(peer)
            self[id]?.open()
        }
    }
}
