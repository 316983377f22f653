import Bytes
import Cryptography
import KafkaMessages
import KafkaProtocol
import MartletConfiguration
import Metadata
import Runtime
import SASL

/// Passes the requests of a session on a SASL listener to the dispatcher, only while a login is valid.
final class SaslAuthenticator: RequestServer {
    /// A client may have to find a version of ApiVersions first. The limit bounds the responses that wait to be read.
    private static let maximumRequestsBeforeHandshake = 4
    /// A year. Java's client turns a lifetime into nanoseconds.
    private static let longestLifetimeMs: Int64 = 365 * 86_400_000

    private enum State {
        /// Waits for SaslHandshake. Next: `exchanging`.
        case greeting(requests: Int)
        /// Waits for a message of the mechanism: a SaslAuthenticate, or after SaslHandshake 0 a bare frame. Next: `checking`.
        case exchanging(SaslServer, isBare: Bool)
        /// The session is busy. Next: `exchanging` or `open`.
        case checking
        /// Next: `exchanging`, when the client logs in again (KIP-368).
        case open(until: MonotonicTime)
        /// May follow any state, and is the last.
        case shut
    }

    private let settings: SaslSettings.Listener
    private let dispatcher: RequestDispatcher
    private let logins: LoginManager
    private var state = State.greeting(requests: 0)
    /// The last login, which a new one must agree with.
    private var login: Login?
    /// The identity that the client claims, for the audit.
    private var attempt: (user: String?, mechanism: String) = (nil, "SASL")
    private var hasRefused = false
    private var timer: DeadlineToken?

    init(_ settings: SaslSettings.Listener, _ dispatcher: RequestDispatcher, _ logins: LoginManager) {
        (self.settings, self.dispatcher, self.logins) = (settings, dispatcher, logins)
    }

    /// Limits the size of frames and the connection's lifetime until the client has logged in.
    func awaitLogin(_ session: ClientSession) {
        session.connection.maximumFrameSize = settings.maximumFrameBytes
        guard let timeout = session.connection.options.firstFrameTimeout else { return }
        timer = session.environment.loop.schedule(after: timeout) { [self] in
            refuse("no login within martlet.connection.first.request.timeout.ms", session)
        }
    }

    func closed(_ reason: CloseReason, _ session: ClientSession) {
        if case .exchanging = state, case .invalidFrameLength = reason {
            audit("a message exceeds sasl.server.max.receive.size", session)
        }
        enter(.shut, session)
    }

    private func enter(_ lasting: State, _ session: ClientSession) {
        state = lasting
        if let timer = timer.take() { session.environment.loop.cancel(timer) }
    }

    // MARK: Requests

    /// Handles a frame that has no header. Nil if the frame is a request.
    func handleBareToken(_ frame: UnsafeMutableRawBufferPointer, _ session: ClientSession) -> FrameDisposition? {
        guard case .exchanging(_, isBare: true) = state else { return nil }
        _ = authenticate(Array(frame), nil, session)
        return .consumed
    }

    func serve(
        _ head: RequestHead, _ cursor: inout ByteCursor, _ frame: UnsafeMutableRawBufferPointer,
        _ session: ClientSession
    ) {
        if case .open(let end) = state, session.environment.loop.now < end {
            return dispatcher.serve(head, &cursor, frame, session)
        }
        let key = ApiKey(rawValue: head.apiKey)
        switch (state, key) {
        case (.greeting(let count), .apiVersions) where count < Self.maximumRequestsBeforeHandshake:
            state = .greeting(requests: count + 1)
        case (.greeting, .saslHandshake), (.open, .saslHandshake), (.exchanging, .saslAuthenticate): break
        case (.open, _): return refuse("the login has expired", session)
        default:
            return refuse("\(key?.name ?? "an unknown request") before the login; the listener needs SASL", session)
        }
        // An unauthenticated client must not consume another's quota.
        dispatcher.serve(head, &cursor, frame, session, isMeasured: false)
    }

    /// - Returns: false, without a response, if no handshake is expected.
    func handshake(_ name: String, _ reply: Reply, _ session: ClientSession) -> Bool {
        if case .open(let end) = state {
            guard end != .distantFuture else { return false }
            awaitLogin(session)
        }
        var response = SaslHandshakeResponse()
        response.mechanisms = settings.mechanisms.map(\.rawValue)
        attempt.mechanism = SaslMechanism(rawValue: name) != nil || name == "GSSAPI" ? name : "unknown"
        if let mechanism = settings.mechanisms.first(where: { $0.rawValue == name }) {
            state = .exchanging(SaslServer(mechanism, nonce: .secureRandom(count: 24)), isBare: reply.version == 0)
            session.respond(reply, response)
        } else {
            response.errorCode = .unsupportedSaslMechanism
            refuse("the mechanism is not enabled", session) { session.respond(reply, response) }
        }
        return true
    }

    /// - Parameter reply: nil for a bare frame.
    /// - Returns: false, without a response, if no message is expected.
    func authenticate(_ message: [UInt8], _ reply: Reply?, _ session: ClientSession) -> Bool {
        guard case .exchanging(let exchange, _) = state else { return false }
        state = .checking
        session.beginBusy()
        logins.advance(exchange, by: message, in: settings.realm, from: session.connection.peer.hostText) {
            [self] progress in
            guard case .checking = state else { return }
            // Clients give up after an error code, but try again after a closed connection.
            guard let (exchange, step) = progress else { return refuse("the login cannot be checked now", session) }
            attempt.user = exchange.claimedUser
            handle(step, of: exchange, reply, session)
        }
        return true
    }

    // MARK: Responses

    private func handle(_ step: SaslServer.Step, of exchange: SaslServer, _ reply: Reply?, _ session: ClientSession) {
        switch step {
        case .challenge(let message), .refusing(_, let message):
            if case .refusing(let error, _) = step { audit(error.description, session) }
            state = .exchanging(exchange, isBare: reply == nil)
            send(message, reply, session)
        case .refused(let error): refuse(error.description, telling: exchange.refusalText, reply, session)
        case .accepted(let identity, let message):
            let new = Login(identity, exchange.mechanism)
            if let login, login.principal != new.principal || login.mechanism != new.mechanism {
                let reason = "Cannot change the user or the mechanism during re-authentication"
                return refuse(reason, telling: reason, reply, session)
            }
            let loop = session.environment.loop
            let limits = [
                settings.loginLifetimeMs[exchange.mechanism], identity.expiryMs.map { $0 - loop.wallClockMs },
            ]
            let lifetimeMs = limits.compactMap { $0 }.min().map { min(max($0, 1), Self.longestLifetimeMs) }
            (login, attempt.user) = (new, identity.user)
            enter(.open(until: lifetimeMs.map { loop.now + .milliseconds($0) } ?? .distantFuture), session)
            session.connection.maximumFrameSize = session.connection.options.maximumFrameSize
            session.identity.access.logIn(new)
            send(message, lifetimeMs: lifetimeMs ?? 0, reply, session)
        }
    }

    private func send(_ message: [UInt8], lifetimeMs: Int64 = 0, _ reply: Reply?, _ session: ClientSession) {
        if let reply {
            var response = SaslAuthenticateResponse()
            (response.authBytes, response.sessionLifetimeMs) = (message, lifetimeMs)
            session.respond(reply, response)
        } else {
            // Bytes with their length are a frame, and no message is too long for that.
            session.connection.withOutput { try? $0.write(message, compact: false) }
        }
        session.finishBusy()
    }

    private func refuse(_ reason: String, telling text: String, _ reply: Reply?, _ session: ClientSession) {
        var response = SaslAuthenticateResponse()
        (response.errorCode, response.errorMessage) = (ErrorCode.saslAuthenticationFailed, text)
        refuse(reason, session) { if let reply { session.respond(reply, response) } }
    }

    /// Reads nothing more; responds and closes after `connection.failed.authentication.delay.ms`.
    private func refuse(_ reason: String, _ session: ClientSession, respond: @escaping () -> Void = {}) {
        audit(reason, session)
        enter(.shut, session)
        session.beginBusy()
        session.connection.stopReceiving()
        timer = session.environment.loop.schedule(after: .milliseconds(logins.settings.refusalDelayMs)) {
            respond()
            session.close(reason)
            session.finishBusy()
        }
    }

    private func audit(_ reason: String, _ session: ClientSession) {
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

    init(_ authenticator: SaslAuthenticator, _ session: ClientSession) {
        (self.authenticator, self.session) = (authenticator, session)
        authenticator.awaitLogin(session)
    }

    func received(_ frame: UnsafeMutableRawBufferPointer) -> FrameDisposition {
        authenticator.handleBareToken(frame, session) ?? session.received(frame)
    }

    func inputEnded(_ connection: Connection) { session.inputEnded(connection) }

    func closed(_ reason: CloseReason) {
        authenticator.closed(reason, session)
        session.closed(reason)
    }
}
