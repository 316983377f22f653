import Metadata
import Runtime
import TLS

/// The TLS handshakes of one shard.
final class HandshakeManager {
    /// How many handshakes may be under way, each with up to 80 KiB. Further clients wait.
    private static let mostHandshakes = 512
    /// An older handshake is evicted for a waiting one. So stalled handshakes block no client, and a burst of new ones
    /// do not evict each other.
    private static let evictionAge = Interval.seconds(1)
    private static let retryDelay = Interval.milliseconds(200)
    private static let tooSlow = TLSFailure.other("the handshake takes too long")

    private struct Acceptor: TLSAcceptor {
        unowned let manager: HandshakeManager
        unowned let session: ClientSession

        func beginHandshake() -> TLSContext? { manager.begin(session) }

        func endHandshake(with certificate: Certificate?) throws(TLSError) { try manager.end(session, certificate) }
    }

    private var listeners: [String: ListenerTLS] = [:]
    /// By address, the oldest first. No list is empty.
    private var handshakes: [String: [(session: ClientSession, start: MonotonicTime)]] = [:]
    private var handshakeCount = 0

    /// Uses `tls` for the listener's new connections, and closes those whose certificate it revokes.
    func renew(_ listener: String, _ tls: ListenerTLS, sessions: some Sequence<ClientSession>) {
        listeners[listener] = tls
        for session in sessions where session.identity.listener.name == listener {
            guard transport(of: session)?.peerChain.contains(where: tls.context.hasRevoked) == true else {
                continue
            }
            close(session, .certificate("certificate revoked"))
        }
    }

    func opened(_ session: ClientSession) {
        transport(of: session)?.acceptor = Acceptor(manager: self, session: session)
    }

    func closed(_ session: ClientSession) {
        session.environment.tlsTrials[session.identity.number] = nil
        guard let transport = transport(of: session) else { return }
        if let failure = transport.failure { report(failure, of: session) }
        guard !transport.isEstablished else { return }
        forgetHandshake(of: session)
        if session.connection.closeReason == .noFirstFrame { report(HandshakeManager.tooSlow, of: session) }
    }

    private func begin(_ session: ClientSession) -> TLSContext? {
        let (now, host) = (session.environment.loop.now, session.connection.peer.hostText)
        if handshakeCount >= HandshakeManager.mostHandshakes,
            let crowd = handshakes.values.max(by: { ($0.count, $1[0].start) < ($1.count, $0[0].start) })
        {
            // An address with many handshakes does not keep others waiting.
            guard
                crowd.count > 2 * handshakes[host, default: []].count + 1
                    || now - crowd[0].start > HandshakeManager.evictionAge
            else {
                session.connection.pauseReading(until: now + HandshakeManager.retryDelay)
                return nil
            }
            forgetHandshake(of: crowd[0].session)
            close(crowd[0].session, HandshakeManager.tooSlow)
        }
        handshakes[host, default: []].append((session, now))
        handshakeCount += 1
        return tls(of: session).context
    }

    private func forgetHandshake(of session: ClientSession) {
        let host = session.connection.peer.hostText
        guard let place = handshakes[host]?.firstIndex(where: { $0.session === session }) else { return }
        handshakes[host]?.remove(at: place)
        if handshakes[host]?.isEmpty == true { handshakes[host] = nil }
        handshakeCount -= 1
    }

    private func end(_ session: ClientSession, _ certificate: Certificate?) throws(TLSError) {
        forgetHandshake(of: session)
        guard let certificate else { return }
        let tls = tls(of: session)
        // The handshake may have begun before the newest list came.
        guard !tls.context.hasRevoked(certificate) else { throw TLSError("certificate revoked") }
        guard let mapping = tls.mapping else { return }
        guard let user = mapping.user(for: certificate.subject) else {
            throw TLSError("no rule of ssl.principal.mapping.rules matches its name")
        }
        session.identity.access.logIn(Login(.user(user), mechanism: "SSL"))
    }

    private func tls(of session: ClientSession) -> ListenerTLS {
        guard let tls = listeners[session.identity.listener.name] else {
            preconditionFailure("a shard is given the TLS of a listener before its connections")
        }
        return tls
    }

    private func transport(of session: ClientSession) -> TLSTransport? {
        session.connection.secureTransport as? TLSTransport
    }

    private func close(_ session: ClientSession, _ failure: TLSFailure) {
        transport(of: session)?.abandon(failure)
        session.connection.close(afterFlush: false)
    }

    private func report(_ failure: TLSFailure, of session: ClientSession) {
        session.warn(of: .handshake(failure))
        if case .certificate(let reason) = failure {
            session.identity.access.refuseLogin(user: nil, mechanism: "SSL", reason: reason)
        }
    }
}
