import MartletBytes
import MartletConfiguration
import MartletLogging
import MartletMetadata
import MartletRuntime
import MartletSASL
import MartletTLS

/// The connections of one shard, from the beginning to the end of their sessions.
package final class ConnectionManager {
    let view: ClusterView
    let environment: SessionEnvironment
    private let server: RequestDispatcher
    let logins: LoginManager
    private let handshakes = HandshakeManager()
    let peers: Peers<ConnectionManager>
    private(set) var sessions = SessionTable()
    /// Only that of the first shard gets connections.
    package private(set) lazy var acceptor = ConnectionAcceptor(for: self, view: view)
    /// Clients that used an unsupported feature. Used only on the first shard, because a client that connects again
    /// gets to another shard.
    private var unsupportedClients = UnsupportedClientLogger(Logger(label: "broker"))
    /// False while the other brokers go on without this one, so that its users and permissions may be out of date.
    package var admits: Bool { view.context.gate.isOpen }

    /// Creates the manager of one shard.
    ///
    /// - Parameter server: gets the requests of all connections.
    init(
        view: ClusterView, environment: SessionEnvironment, dispatcher server: RequestDispatcher,
        peers: Peers<ConnectionManager>
    ) {
        self.view = view
        self.environment = environment
        self.server = server
        self.peers = peers
        logins = LoginManager(loop: environment.loop, view: view, peers: peers.map { $0.logins })
        environment.closeObservers.append { [unowned self] in closed($0) }
        environment.warn = { client in
            peers.send(0) { first in first.unsupportedClients.warn(of: client, at: first.environment.loop.now) }
        }
        environment.loop.repeat(every: .milliseconds(200)) { [unowned self] in
            unsupportedClients.logOmittedCount(at: environment.loop.now)
            handshakes.closeExpired(now: environment.loop.systemTime, among: sessions.all)
        }
    }

    /// Gives every shard the keys and certificates of a listener. Called on the first shard.
    package func renew(_ listener: String, with tls: ListenerTLS) {
        handshakes.renew(listener, with: tls, sessions: sessions.all)
        peers.sendToOthers { $0.handshakes.renew(listener, with: tls, sessions: $0.sessions.all) }
    }

    // MARK: Opening

    /// Serves a connection that was accepted, or that comes from another shard.
    ///
    /// - Returns: nil if it has ended already.
    @discardableResult
    func adopt(_ handoff: ConnectionHandoff, with state: SessionState) -> ClientSession? {
        var session: ClientSession?
        do {
            if admits {
                try environment.loop.adopt(handoff, options: options(for: state.listener)) { connection in
                    let opened = openSession(of: connection, from: state)
                    session = opened
                    guard let authenticator = opened.server as? SaslAuthenticator else { return opened }
                    return SaslConnection(authenticator, session: opened)
                }
            }
        } catch {
            environment.log.warning(
                "an accepted connection could not be served",
                metadata: ["peer": "\(handoff.peer)", "error": "\(error)"])
        }
        if session == nil { connectionEnded(from: handoff.peer, seat: state.seat, isReclaimed: false) }
        return session
    }

    private func openSession(of connection: Connection, from state: SessionState) -> ClientSession {
        let listener = state.listener
        environment.log.debug(
            "connection opened", metadata: ["peer": "\(connection.peer)", "listener": "\(listener.name)"])
        // A connection from within the process has its user already.
        let sasl = listener.user == nil ? logins.settings.listeners[listener.name] : nil
        let authenticator = sasl.map { SaslAuthenticator($0, dispatcher: server, logins: logins) }
        let session = sessions.open { number in
            let access = Access(
                environment.access, peer: connection.peer, listener: listener.name, login: state.login)
            let identity = SessionIdentity(
                number: number, ordinal: state.ordinal, listener: listener, access: access,
                isRestricted: environment.access.authorizer != nil)
            return ClientSession(
                environment, server: authenticator ?? server, connection: connection, identity: identity)
        }
        session.seat = state.seat
        session.usage.activity.connectedAt = state.connectedAt
        session.usage.software = state.software
        if state.isBroker { session.peerKind = .broker }
        if let user = listener.user { session.identity.access.impersonate(user, at: connection.peer) }
        handshakes.opened(session)
        guard let authenticator else { return session }
        if let open = state.saslLogin {
            authenticator.resume(open, as: state.login, session: session)
        } else {
            authenticator.awaitLogin(session)
        }
        return session
    }

    // MARK: Moving and closing

    /// Moves a connection to another shard, which serves the present request from its beginning. The client keeps its login, but
    /// nothing that services have for the connection: for them it closes.
    ///
    /// - Returns: false if the connection has to stay. The caller then serves the request.
    func move(_ session: ClientSession, to shard: ShardIndex) -> Bool {
        // On the other shard, a new login would give an impersonating connection the broker's own permissions back.
        guard !session.identity.access.isImpersonating else { return false }
        // The first shard has to be able to displace it.
        if case .administrator = session.seat { return false }
        // A produce with acks=0 may still be refused, which has to close the connection.
        guard session.usage.activity.writes.isEmpty else { return false }
        let resume = session.postpone()
        let leave = { [peers] in
            let state = SessionState(session)
            guard let handoff = session.connection.detach() else {
                // The connection has ended meanwhile.
                resume()
                return
            }
            peers.send(shard) { $0.adopt(handoff, with: state) }
        }
        if session.connection.isDetachable {
            environment.loop.perform(leave)
        } else {
            session.connection.whenOutputIsSent = leave
        }
        return true
    }

    private func closed(_ session: ClientSession) {
        handshakes.closed(session)
        sessions.remove(session.identity.number)
        guard session.connection.closeReason != .detached else { return }
        environment.log.debug(
            "connection closed",
            metadata: ["peer": "\(session.connection.peer)", "listener": "\(session.identity.listener.name)"])
        let isReclaimed = session.connection.closeReason == .memoryReclaimed
        connectionEnded(from: session.connection.peer, seat: session.seat, isReclaimed: isReclaimed)
    }

    /// Notifies the first shard, which counts the connections, that one has ended.
    private func connectionEnded(from peer: SocketAddress, seat: ConnectionSeat, isReclaimed: Bool) {
        if peers.index == 0 {
            acceptor.connectionEnded(from: peer, seat: seat, isReclaimed: isReclaimed)
        } else {
            peers.send(0) { $0.acceptor.connectionEnded(from: peer, seat: seat, isReclaimed: isReclaimed) }
        }
    }

    /// The limits that the configuration sets for each connection.
    private func options(for listener: ListenerInfo) -> ConnectionOptions {
        var options = ConnectionOptions()
        let network = view.configurationAtStart.network
        options.maximumFrameSize = network.maximumRequestBytes
        options.idleTimeout = network.maximumIdle.map { .milliseconds($0) }
        options.firstFrameTimeout = network.firstRequestTimeout.map { .milliseconds($0) }
        options.frameProgressTimeout = network.requestProgressTimeout.map { .milliseconds($0) }
        options.slowFrameTime = ConnectionOptions.usualSlowFrameTime
        options.stallTimeout = TransferProgress.usualStallTimeout
        if listener.securityProtocol.usesTLS { options.secureTransport = { TLSTransport($0) } }
        return options
    }
}
