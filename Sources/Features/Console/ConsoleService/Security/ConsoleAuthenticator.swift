import BrokerCore
import Bytes
import HTTPServer
import Metadata
import Runtime
import SASL

/// Finds out who has sent a request: by a password, an OAuth token, or the token of an earlier login. Belongs to shard 0.
struct ConsoleAuthenticator {
    typealias Outcome = Result<HTTPAuthenticator.Accepted, Problem>

    let policy: RequestPolicy
    let checker: HTTPAuthenticator
    let view: ClusterView
    let loop: EventLoop

    /// - Parameter signer: nil if the cluster has no key yet.
    func identify(_ request: APIRequest, _ signer: TokenSigner?, then: @escaping (Outcome) -> Void) {
        guard policy.isSecured else { return then(.success(.init(.anonymous))) }
        let cookie = SessionCookie(of: request.http, clusterID: view.clusterID).token
        guard let credentials = request.credentials ?? cookie.map({ .bearer(token: $0) }) else {
            let refusal = Problem(.unauthorized, "log in: send the header Authorization with Basic or Bearer")
            return then(policy.admitsAnonymous(request.http) ? .success(.init(.anonymous)) : .failure(refusal))
        }
        do throws(Problem) {
            try request.http.checkConfidentiality()
            if case .bearer(let token) = credentials, token.hasPrefix(TokenSigner.Purpose.session.rawValue) {
                return then(.success(try resume(token, signer)))
            }
        } catch {
            checker.auditFailure(of: credentials, from: request.peer, error.detail)
            return then(.failure(error))
        }
        checker.check(credentials, from: request.peer) { outcome in
            switch outcome {
            case .accepted(let identity): then(.success(identity))
            case .refused: then(.failure(Problem(.unauthorized, "the password or the token is not accepted")))
            case .unavailable: then(.failure(Problem(.serviceUnavailable, "the login cannot be checked now")))
            }
        }
    }

    private func resume(_ token: String, _ signer: TokenSigner?) throws(Problem) -> HTTPAuthenticator.Accepted {
        let ended = Problem(.unauthorized, "the login has ended: log in again")
        guard let signer, let (content, expiryMs) = signer.verify(token, for: .session, nowMs: loop.wallClockMs),
            let claims = UserClaims(encoded: content)
        else { throw ended }
        let fingerprint = claims.password.map { _ in
            checker.logins.passwordFingerprint(of: claims.login.principal.name.text)
        }
        guard fingerprint.map(signer.seal) == claims.password else { throw ended }
        return .init(claims.login, expiryMs: expiryMs, fingerprint: fingerprint)
    }
}
