import MartletBytes
import MartletConfiguration
import MartletCryptography
import MartletKafkaMessages
import MartletKafkaProtocol
import MartletMetadata
import MartletRuntime
import MartletSASL

/// Passes the requests of a session on a SASL listener to the dispatcher, only while a login is valid.
final class SaslAuthenticator: RequestServer {
    /// A client may have to find a version of ApiVersions first. The limit bounds the responses that wait to be read.
    private static let maximumRequestsBeforeHandshake = 4
    /// A year. Java's client turns a lifetime into nanoseconds.
    private static let longestLifetimeMs: Int64 = 365 * 86_400_000

    /// How long a request that is under way may still take when its login has ended.
    private static let gracePeriod = Interval.seconds(2)

    private enum State {
        /// Waits for SaslHandshake. Next: `exchanging`.
        case greeting(requests: Int)
        /// Waits for a message of the mechanism: a SaslAuthenticate, or after SaslHandshake 0 a bare frame. Next:
        /// `checking`.
        case exchanging(SaslServer, isBare: Bool)
        /// The session is busy. Next: `exchanging` or `open`.
        case checking
        /// Next: `exchanging`, when the client logs in again (KIP-368).
        case open(until: MonotonicTime)
        /// May follow any state, and is the last.
        case shut
    }

    /// What is known of a completed login besides its user. It moves to another shard with its connection.
    struct OpenLogin: Sendable {
        fileprivate let end: MonotonicTime
        fileprivate let attempt: (user: String?, mechanism: String)
        fileprivate let identity: SaslIdentity?
    }

    private let settings: SaslSettings.Listener
    private let dispatcher: RequestDispatcher
    private let logins: LoginManager
    private var state = State.greeting(requests: 0)
    /// The last login, which a new one must agree with.
    private var login: Login?
    /// What the client has proved for `login`.
    private var identity: SaslIdentity?
    /// The identity that the client claims, for the audit.
    private var attempt: (user: String?, mechanism: String) = (nil, "SASL")
    private var hasRefused = false
    /// Limits the time of a login, delays its refusal, or waits for the expiry of its token.
    private var timer: DeadlineToken?

    init(_ settings: SaslSettings.Listener, dispatcher: RequestDispatcher, logins: LoginManager) {
        self.settings = settings
        self.dispatcher = dispatcher
        self.logins = logins
    }

    /// Limits the size of frames and the connection's lifetime until the client has logged in.
    func awaitLogin(_ session: ClientSession) {
        session.connection.maximumFrameSize = settings.maximumFrameBytes
        guard let timeout = session.connection.options.firstFrameTimeout else { return }
        timer = session.environment.loop.schedule(after: timeout) { [self] in
            refuse("no login within martlet.connection.first.request.timeout.ms", session: session)
        }
    }

    /// nil while the client logs in.
    var openLogin: OpenLogin? {
        guard case .open(let end) = state else { return nil }
        return OpenLogin(end: end, attempt: attempt, identity: identity)
    }

    /// Goes on with a login from another shard, until the same time.
    func resume(_ open: OpenLogin, as login: Login, session: ClientSession) {
        state = .open(until: open.end)
        self.login = login
        attempt = open.attempt
        identity = open.identity
        // Neither shard has seen the session if its credential ended while it was on its way.
        checkCredential(of: session)
    }

    func closed(_ reason: CloseReason, session: ClientSession) {
        if case .exchanging = state, case .invalidFrameLength = reason {
            audit("a message exceeds sasl.server.max.receive.size", session: session)
        }
        enter(.shut, session: session)
    }

    /// Changes the state, and cancels the timer.
    private func enter(_ newState: State, session: ClientSession) {
        state = newState
        cancelTimer(session)
    }

    private func cancelTimer(_ session: ClientSession) {
        if let timer = timer.take() { session.environment.loop.cancel(timer) }
    }

    // MARK: The end of a credential

    /// Nil unless the client is logged in with a password or a token of the cluster.
    func credentialStatus(of session: ClientSession) -> (user: Name, status: CredentialStatus)? {
        guard case .open = state, let identity, let credential = identity.credential else { return nil }
        let user = Name(identity.user)
        let now = session.environment.loop.systemTime
        return (user, CredentialStatus(credential, of: user, in: logins.accounts, now: now))
    }

    /// Ends the session if its credential has ended, or else waits for that credential's expiry. Called after a login, and whenever
    /// the users or tokens have changed, so that requests need no check.
    func checkCredential(of session: ClientSession) {
        guard case .open(let loginEnd) = state else { return }
        cancelTimer(session)
        let loop = session.environment.loop
        switch credentialStatus(of: session)?.status {
        case .ended(let reason): end(session, because: reason)
        case .expiring(let expiryMs):
            let leftMs = min(expiryMs - loop.systemTime.timestamp, Self.longestLifetimeMs)
            timer = loop.schedule(after: .milliseconds(leftMs + 1)) { [self] in checkCredential(of: session) }
        case nil where identity?.expiryMs != nil:
            // After the expiry of an OAuth token or a ticket an idle client may still log in again. But a fetch must not go on waiting.
            timer = loop.schedule(at: loginEnd + Self.gracePeriod) { [self] in
                if session.busy.cancel != nil { end(session, because: "the login has expired") }
            }
        case .valid, .previous, nil: break
        }
    }

    /// Serves no further request. A waiting fetch gets nothing more. Other requests that are under way get their responses, since
    /// one of them may be the very change of the password.
    private func end(_ session: ClientSession, because reason: String) {
        session.identity.access.endLogin(mechanism: attempt.mechanism, reason: reason)
        hasRefused = true
        enter(.shut, session: session)
        let connection = session.connection
        guard session.busy.cancel == nil else { return connection.close(afterFlush: false) }
        timer = session.environment.loop.schedule(after: Self.gracePeriod) { connection.close(afterFlush: false) }
        connection.stopReceiving()
        session.inputEnded(connection)
    }

    // MARK: Requests

    /// Handles a frame that has no header. Nil if the frame is a request.
    func handleBareToken(_ frame: UnsafeMutableRawBufferPointer, session: ClientSession) -> FrameDisposition? {
        guard case .exchanging(_, isBare: true) = state else { return nil }
        _ = authenticate(Array(frame), reply: nil, session: session)
        return .consumed
    }

    func serve(
        _ head: RequestHead, cursor: inout ByteCursor, frame: UnsafeMutableRawBufferPointer,
        session: ClientSession
    ) {
        if case .open(let end) = state, session.environment.loop.now < end {
            dispatcher.serve(head, cursor: &cursor, frame: frame, session: session)
            return
        }
        let key = ApiKey(rawValue: head.apiKey)
        switch (state, key) {
        case (.greeting(let count), .apiVersions) where count < Self.maximumRequestsBeforeHandshake:
            state = .greeting(requests: count + 1)
        case (.greeting, .saslHandshake), (.open, .saslHandshake), (.exchanging, .saslAuthenticate): break
        case (.open, _):
            refuse("the login has expired", session: session)
            return
        default:
            refuse("\(key?.name ?? "an unknown request") before the login; the listener needs SASL", session: session)
            return
        }
        // An unauthenticated client must not consume another's quota.
        dispatcher.serve(head, cursor: &cursor, frame: frame, session: session, isMeasured: false)
    }

    /// Begins a login with the mechanism of that name, and responds to the SaslHandshake.
    ///
    /// - Returns: false, without a response, if no handshake is expected.
    func handshake(mechanism name: String, reply: Reply, session: ClientSession) -> Bool {
        if case .open(let end) = state {
            guard end != .distantFuture else { return false }
            cancelTimer(session)
            awaitLogin(session)
        }
        var response = SaslHandshakeResponse(mechanisms: settings.mechanisms.map(\.rawValue))
        let isKnownName = SaslMechanism(rawValue: name) != nil
        attempt.mechanism = isKnownName ? name : "unknown"
        if let mechanism = settings.mechanisms.first(where: { $0.rawValue == name }) {
            let nonce: [UInt8] = mechanism.scram == nil ? [] : .secureRandom(count: 24)
            state = .exchanging(SaslServer(mechanism, nonce: nonce), isBare: reply.version == 0)
            session.respond(to: reply, with: response)
        } else {
            response.errorCode = .unsupportedSaslMechanism
            refuse("the mechanism is not enabled", session: session) { session.respond(to: reply, with: response) }
        }
        return true
    }

    /// Checks the client's next message of the mechanism, and responds when that is done.
    ///
    /// - Parameter reply: nil for a bare frame.
    /// - Returns: false, without a response, if no message is expected.
    func authenticate(_ message: [UInt8], reply: Reply?, session: ClientSession) -> Bool {
        guard case .exchanging(let exchange, _) = state else { return false }
        state = .checking
        session.beginBusy()
        logins.advance(exchange, by: message, in: settings.realm, from: session.connection.peer.hostText) {
            [self] progress in
            guard case .checking = state else { return }
            // Clients give up after an error code, but try again after a closed connection.
            guard let (exchange, step) = progress else {
                refuse("the login cannot be checked now", session: session)
                return
            }
            attempt.user = exchange.claimedUser
            handle(step, of: exchange, reply: reply, session: session)
        }
        return true
    }

    // MARK: Responses

    private func handle(_ step: SaslServer.Step, of exchange: SaslServer, reply: Reply?, session: ClientSession) {
        switch step {
        case .challenge(let message), .refusing(_, let message):
            if case .refusing(let error, _) = step { audit(error.description, session: session) }
            state = .exchanging(exchange, isBare: reply == nil)
            send(message, reply: reply, session: session)
        case .refused(let error) where error.isTemporary:
            // Without an error code the client tries again, as it does at Kafka.
            refuse(error.description, session: session)
        case .refused(let error):
            refuse(error.description, telling: exchange.refusalText, reply: reply, session: session)
        case .accepted(let identity, let message):
            let newLogin = Login(identity, mechanism: exchange.mechanism)
            if let login, login.principal != newLogin.principal || login.mechanism != newLogin.mechanism {
                let reason = "Cannot change the user or the mechanism during re-authentication"
                refuse(reason, telling: reason, reply: reply, session: session)
                return
            }
            let loop = session.environment.loop
            let lifetimeMs = lifetimeMs(of: exchange.mechanism, expiryMs: identity.expiryMs, loop: loop)
            var end = MonotonicTime.distantFuture
            if let lifetimeMs { end = loop.now + .milliseconds(lifetimeMs) }
            login = newLogin
            self.identity = identity
            attempt.user = identity.user
            enter(.open(until: end), session: session)
            session.connection.maximumFrameSize = session.connection.options.maximumFrameSize
            session.identity.access.logIn(newLogin)
            send(message, lifetimeMs: lifetimeMs ?? 0, reply: reply, session: session)
            // A check on another thread has seen the users and tokens of an earlier moment.
            checkCredential(of: session)
        }
    }

    /// Returns how long a new login is valid, or nil if neither the listener nor the credential limits that.
    ///
    /// - Parameter expiryMs: when the credential expires, in milliseconds since 1970.
    private func lifetimeMs(of mechanism: SaslMechanism, expiryMs: Int64?, loop: EventLoop) -> Int64? {
        var limits: [Int64] = []
        if let configured = settings.loginLifetimeMs[mechanism] { limits.append(configured) }
        if let expiryMs { limits.append(expiryMs - loop.systemTime.timestamp) }
        guard let shortest = limits.min() else { return nil }
        // In the response, 0 means that the login does not expire.
        return min(max(shortest, 1), Self.longestLifetimeMs)
    }

    private func send(_ message: [UInt8], lifetimeMs: Int64 = 0, reply: Reply?, session: ClientSession) {
        if let reply {
            session.respond(
                to: reply, with: SaslAuthenticateResponse(authBytes: message, sessionLifetimeMs: lifetimeMs))
        } else {
            // Bytes with their length are a frame, and no message is too long for that.
            session.connection.withOutput { try? $0.write(message, compact: false) }
        }
        session.finishBusy()
    }

    private func refuse(_ reason: String, telling text: String, reply: Reply?, session: ClientSession) {
        let response = SaslAuthenticateResponse(errorCode: .saslAuthenticationFailed, errorMessage: text)
        refuse(reason, session: session) { if let reply { session.respond(to: reply, with: response) } }
    }

    /// Reads nothing more; responds and closes after `connection.failed.authentication.delay.ms`.
    private func refuse(_ reason: String, session: ClientSession, respond: @escaping () -> Void = {}) {
        audit(reason, session: session)
        enter(.shut, session: session)
        session.beginBusy()
        session.connection.stopReceiving()
        timer = session.environment.loop.schedule(after: .milliseconds(logins.settings.refusalDelayMs)) {
            respond()
            session.close(reason)
            session.finishBusy()
        }
    }

    /// Audits the connection's first refusal.
    private func audit(_ reason: String, session: ClientSession) {
        if !hasRefused {
            session.identity.access.refuseLogin(user: attempt.user, mechanism: attempt.mechanism, reason: reason)
        }
        hasRefused = true
    }
}

/// The handler of a connection with an authenticator, so that other connections pay nothing for SASL.
final class SaslConnection: ConnectionHandler {
    private let authenticator: SaslAuthenticator
    private let session: ClientSession

    init(_ authenticator: SaslAuthenticator, session: ClientSession) {
        self.authenticator = authenticator
        self.session = session
    }

    func received(_ frame: UnsafeMutableRawBufferPointer) -> FrameDisposition {
        if let disposition = authenticator.handleBareToken(frame, session: session) { return disposition }
        return session.received(frame)
    }

    var isWaitingByRequest: Bool { session.isWaitingByRequest }

    func inputEnded(_ connection: Connection) { session.inputEnded(connection) }

    func closed(_ reason: CloseReason) {
        authenticator.closed(reason, session: session)
        session.closed(reason)
    }
}
