import MartletBrokerCore
import MartletBytes
import MartletHTTPServer
import MartletMetadata
import MartletRuntime
import MartletSASL

/// Finds out who has sent a request: by a password, an OAuth token, or the token of an earlier login. Belongs to shard
/// 0.
struct ConsoleAuthenticator {
    typealias Outcome = Result<HTTPAuthenticator.Accepted, Problem>

    let policy: RequestPolicy
    let checker: HTTPAuthenticator
    /// Nil unless it is configured.
    let singleSignOn: SingleSignOn?
    let view: ClusterView
    let loop: EventLoop

    /// Checks the request's credentials or, if it has none, its session cookie.
    ///
    /// On a secured broker, credentials that fail are refused even where anonymous requests are admitted.
    ///
    /// - Parameter signer: nil if the cluster has no key yet.
    func identify(_ request: APIRequest, signer: TokenSigner?, completion: @escaping (Outcome) -> Void) {
        guard policy.isSecured else { return completion(.success(.init(.anonymous))) }
        guard let credentials = credentials(of: request) else {
            if policy.admitsAnonymous(request.http) {
                completion(.success(.init(.anonymous)))
            } else {
                let refusal = Problem(
                    .unauthorized, detail: "log in: send the header Authorization with Basic or Bearer")
                completion(.failure(refusal))
            }
            return
        }
        do throws(Problem) {
            // This comes first, so that a client that exposes its secret never works, even if the secret is correct.
            try request.http.checkConfidentiality()
            if case .bearer(let token) = credentials, token.hasPrefix(TokenSigner.Purpose.session.rawValue) {
                let identity = try verifySession(token, signer: signer)
                return completion(.success(identity))
            }
        } catch {
            checker.auditFailure(of: credentials, from: request.peer, reason: error.detail)
            return completion(.failure(error))
        }
        checker.check(credentials, from: request.peer) { outcome in
            switch outcome {
            case .accepted(let identity): completion(.success(identity))
            case .refused:
                completion(.failure(Problem(.unauthorized, detail: "the password or the token is not accepted")))
            case .unavailable:
                completion(.failure(Problem(.serviceUnavailable, detail: "the login cannot be checked now")))
            }
        }
    }

    private func credentials(of request: APIRequest) -> SaslCredentials? {
        if let credentials = request.credentials { return credentials }
        guard let token = SessionCookie(of: request.http, clusterID: view.clusterID).token else { return nil }
        return .bearer(token: token)
    }

    /// Returns the user of a session token.
    ///
    /// No broker stores sessions, so none can be revoked. A session is bound to the password that opened it instead:
    ///
    /// 1. A thief logs in with a stolen password. The token holds the sealed fingerprint of that password.
    /// 2. The password is changed, or the user is deleted.
    /// 3. The token's signature is still valid, but the user's fingerprint is another one, so the session ends.
    private func verifySession(_ token: String, signer: TokenSigner?) throws(Problem) -> HTTPAuthenticator.Accepted {
        let ended = Problem(.unauthorized, detail: "the login has ended: log in again")
        guard let signer, let signed = signer.verify(token, for: .session, now: loop.wallTime),
            let claims = UserClaims(encoded: signed.content)
        else { throw ended }
        guard let sealedFingerprint = claims.sealedFingerprint else {
            // An OAuth token has opened this session, which expires no later than that token.
            return .init(claims.login, expiryMs: signed.expiryMs, fingerprint: nil)
        }
        let fingerprint = checker.logins.passwordFingerprint(of: claims.login.principal.name.text)
        guard signer.seal(fingerprint) == sealedFingerprint else { throw ended }
        return .init(claims.login, expiryMs: signed.expiryMs, fingerprint: fingerprint)
    }
}
