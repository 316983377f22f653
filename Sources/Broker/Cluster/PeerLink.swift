import Bytes
import Metadata
import Runtime

/// A connection to another broker that shows when that broker's process ends, when its machine refuses to talk, and what it knows of
/// the cluster.
final class PeerLink {
    /// The broker as it is registered. Another registration needs another link.
    struct Peer: Equatable {
        let id: NodeID
        let epoch: BrokerEpoch
        let address: HostPort

        /// - Parameter listener: the name of the listener for connections between brokers.
        init?(_ broker: BrokerImage, listener: String?) {
            let endpoint = listener.flatMap(broker.endpoint) ?? broker.registration.endpoints.first
            guard let endpoint else { return nil }
            id = broker.id
            epoch = broker.epoch
            address = HostPort(host: endpoint.host, port: endpoint.port)
        }
    }

    private static let connectTimeout = Interval.seconds(2)
    /// The time between two requests. Without them nobody would notice that a firewall has begun to refuse.
    private static let requestInterval = Interval.seconds(1)
    /// A broker that has closed this many connections in a row without an answer takes none: further attempts come after a pause.
    private static let hastyAttempts = 3

    let peer: Peer
    /// The broker's newest answer.
    private(set) var view: PeerView?
    /// How many connections were lost since that answer.
    private var losses = 0
    private let loop: Shard
    private let resolvers: BlockingPool
    private let clientID: String
    private let judged: (PeerHealth.Judgement) -> Void
    private let doubted: () -> Void
    private var health = PeerHealth()
    /// Whether the broker's process may have ended a moment ago.
    var isInDoubt: Bool { health.isInDoubt }
    /// Where the last attempt went to. After a loss the name is not resolved again, as that would take time.
    private var address: SocketAddress?
    private var attempt: ConnectionAttempt?
    private var connection: Connection?
    private var isClosed = false
    /// Whether the broker can be reached.
    var isOpen: Bool { connection != nil }

    /// - Parameters:
    ///   - judged: gets what the connection shows about the broker.
    ///   - doubted: runs when `isInDoubt` has changed.
    init(
        to peer: Peer, from nodeID: NodeID, on loop: Shard, resolvers: BlockingPool,
        judged: @escaping (PeerHealth.Judgement) -> Void, doubted: @escaping () -> Void
    ) {
        self.peer = peer
        self.loop = loop
        self.resolvers = resolvers
        self.judged = judged
        self.doubted = doubted
        clientID = "broker-\(nodeID)-watch"
    }

    func open() {
        guard !isClosed else { return }
        if let address { return connect(to: address) }
        let host = peer.address
        loop.run(patientlyOn: resolvers, job: { (try? host.resolve())?.first }) { [self] found in
            address = found
            if let found { connect(to: found) } else { take(.failed) }
        }
    }

    func close() {
        isClosed = true
        attempt?.cancel()
        attempt = nil
        connection?.close(afterFlush: false)
        connection = nil
    }

    private func connect(to address: SocketAddress) {
        guard !isClosed else { return }
        var options = ConnectionOptions()
        options.idleTimeout = nil
        attempt = loop.connect(to: address, timeout: PeerLink.connectTimeout, options: options) { [weak self] result in
            guard let self else { return nil }
            attempt = nil
            switch result {
            case .success(let connection):
                self.connection = connection
                keepAsking(connection)
                take(.opened)
                return PeerLinkHandler(
                    answered: { [weak self] in self?.answered($0) }, ended: { [weak self] in self?.lost() })
            case .failure(let error):
                if !error.isRefused { self.address = nil }
                take(error.isRefused ? .refused : .failed)
                return nil
            }
        }
    }

    private func keepAsking(_ connection: Connection) {
        guard self.connection === connection else { return }
        connection.withOutput { PeerView.ask(clientID: clientID, into: &$0) }
        loop.schedule(after: PeerLink.requestInterval) { [weak self, weak connection] in
            if let connection { self?.keepAsking(connection) }
        }
    }

    private func answered(_ answer: PeerView) { (view, losses) = (answer, 0) }

    private func lost() {
        connection = nil
        losses += 1
        if !isClosed { take(.closed) }
    }

    private func take(_ event: PeerHealth.Event) {
        let wasInDoubt = isInDoubt
        let reaction = health.take(event)
        if isInDoubt != wasInDoubt { doubted() }
        if var wait = reaction.connectAfter {
            if losses > PeerLink.hastyAttempts { wait = max(wait, PeerHealth.shortestWait) }
            if wait == 0 { open() } else { loop.schedule(after: .milliseconds(wait)) { [weak self] in self?.open() } }
        }
        if let judgement = reaction.judgement { judged(judgement) }
    }
}

/// Reports the answers on a connection, and its end.
private final class PeerLinkHandler: ConnectionHandler {
    private let answered: (PeerView) -> Void
    private let ended: () -> Void

    init(answered: @escaping (PeerView) -> Void, ended: @escaping () -> Void) {
        self.answered = answered
        self.ended = ended
    }

    func received(_ frame: UnsafeMutableRawBufferPointer) -> FrameDisposition {
        if let view = PeerView(answer: UnsafeRawBufferPointer(frame)) { answered(view) }
        return .consumed
    }

    func closed(_ reason: CloseReason) { ended() }
}
