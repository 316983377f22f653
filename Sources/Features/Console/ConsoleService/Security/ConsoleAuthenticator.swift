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

    let policy: HTTPLoginPolicy
    let checker: HTTPAuthenticator
    /// Nil unless it is configured.
    let singleSignOn: SingleSignOn?
    let logouts: LogoutManager
    let sessionKeys: SessionKeyManager
    let view: ClusterView
    let loop: EventLoop

    /// Checks the request's credentials or, if it has none, its session cookie.
    ///
    /// - Parameter signer: nil if the cluster has no key yet.
    func identify(_ request: APIRequest, signer: TokenSigner?, completion: @escaping (Outcome) -> Void) {
        checker.identify(request.http, from: request.peer, under: policy, by: credentials(of: request)) { given in
            guard case .bearer(let token) = given, token.hasPrefix(TokenSigner.Purpose.session.rawValue) else {
                return nil
            }
            guard let identity = verifySession(token, signer: signer) else {
                return .failure(HTTPRefusal(.unauthorized, reason: "the login has ended: log in again"))
            }
            return .success(identity)
        } completion: { outcome in
            completion(outcome.mapError { Problem($0) })
        }
    }

    private func credentials(of request: APIRequest) -> SaslCredentials? {
        if let credentials = request.credentials { return credentials }
        guard let token = SessionCookie(of: request.http, clusterID: view.clusterID).token else { return nil }
        return .bearer(token: token)
    }

    /// Returns the user of a session token; nil if the session has ended.
    ///
    /// No broker stores the sessions that are open. A session is bound to the password that opened it instead:
    ///
    /// 1. A thief logs in with a stolen password. The token holds the sealed fingerprint of that password.
    /// 2. The password is changed, or the user is deleted.
    /// 3. The token's signature is still valid, but the user's fingerprint is another one, so the session ends.
    private func verifySession(_ token: String, signer: TokenSigner?) -> HTTPAuthenticator.Accepted? {
        guard let signer, let signed = signer.verify(token, for: .session, now: loop.wallTime),
            let claims = UserClaims(encoded: signed.content),
            sessionKeys.isGenuine(token, claims: claims, expiryMs: signed.expiryMs)
        else { return nil }
        let session = claims.session(until: signed.expiryMs)
        guard !logouts.hasEnded(session, of: claims.login.principal) else { return nil }
        guard var identity = verifyPassword(of: claims, signer: signer, expiryMs: signed.expiryMs) else { return nil }
        identity.session = session
        return identity
    }

    private func verifyPassword(of claims: UserClaims, signer: TokenSigner, expiryMs: Int64)
        -> HTTPAuthenticator.Accepted?
    {
        guard let sealedFingerprint = claims.sealedFingerprint else {
            // An OAuth token has opened this session, which expires no later than that token.
            return .init(claims.login, expiryMs: expiryMs, fingerprint: nil)
        }
        let fingerprint = checker.logins.passwordFingerprint(of: claims.login.principal.name.text)
        guard signer.seal(fingerprint) == sealedFingerprint else { return nil }
        return .init(claims.login, expiryMs: expiryMs, fingerprint: fingerprint)
    }
}
