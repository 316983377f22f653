import MartletAdminCore
import MartletBrokerCore
import MartletBytes
import MartletConfiguration
import MartletCryptography
import MartletHTTPServer
import MartletKafkaClientCore
import MartletKafkaConnections
import MartletMetadata
import MartletRuntime
import MartletTextFormats

/// Logging in and out. A session is a signed token, of which the brokers store only the logout.
enum SessionEndpoints {
    static var all: [Endpoint] {
        [
            Endpoint(.get, path: "/session") { call, _ in
                call.respond(HTTPResponse(describe(call, expiryMs: call.caller.identity.expiryMs)))
            },
            Endpoint(.post, path: "/session", kind: .login, parameters: ["user", "password", "token"], handler: logIn),
            Endpoint(.delete, path: "/session", handler: logOut),
            PermissionsEndpoint.endpoint,
        ]
    }

    /// Issues a session token for the credentials that shard 0 has checked.
    private static func logIn(_ call: APICall, parameters _: Parameters) throws {
        guard call.worker.policy.isSecured else {
            throw Problem(.conflict, detail: "this broker has no security, so there is no login")
        }
        let caller = call.caller
        let issued = try issueToken(
            for: caller.identity, signer: caller.signer, key: caller.sessionKey, now: call.wallTime)
        let session = describe(call, expiryMs: issued.expiryMs, token: issued.token)
        respond(to: call, with: HTTPResponse(session), cookieToken: issued.token)
    }

    private static func logOut(_ call: APICall, parameters _: Parameters) {
        guard let session = call.caller.identity.session else {
            return respond(to: call, with: .noContent, cookieToken: nil)
        }
        call.stopWatchingLogin()
        let ended = call.worker.loop.expect { (isStored: Bool) in
            let delay = Problem(
                .serviceUnavailable,
                detail: "the login has ended at this broker; the others learn of it once the metadata can be changed")
            respond(to: call, with: isStored ? .noContent : delay.response, cookieToken: nil)
        }
        let user = call.caller.login.principal
        call.worker.manager { $0.logOut(session, of: user, completion: ended) }
    }

    /// Returns the token of a new session, and its end in milliseconds since 1970.
    static func issueToken(
        for identity: HTTPAuthenticator.Accepted, signer: TokenSigner, key: SigningKey, now: WallTime
    ) throws(Problem) -> (token: String, expiryMs: Int64) {
        // Whoever logs in with a token gains no time. Otherwise a stolen one could be renewed for ever.
        let expiryMs = min(identity.expiryMs ?? .max, now.timestamp + ConsoleSession.longestLifetimeMs)
        var claims = UserClaims(login: identity.login, sealedFingerprint: identity.fingerprint.map(signer.seal))
        // Nor does the token of a session open another one, which would outlive the logout of the first.
        claims.sessionID = identity.session?.id ?? ConsoleSession.ID(begunMs: now.timestamp, nonce: makeNonce())
        claims.signature = SessionSignature(of: claims, expiryMs: expiryMs, by: key)
        let token = signer.sign(claims.encoded, for: .session, until: WallTime(timestamp: expiryMs))
        guard token.utf8.count <= SessionCookie.maximumTokenBytes else {
            throw Problem(
                .contentTooLarge, detail: "the user's groups do not fit into a cookie: use a token with fewer")
        }
        return (token, expiryMs)
    }

    private static func makeNonce() -> Int64 {
        [UInt8].secureRandom(count: 6).reduce(Int64(0)) { $0 << 8 | Int64($1) }
    }

    private static func respond(to call: APICall, with response: HTTPResponse, cookieToken: String?) {
        var response = response
        let cookie = SessionCookie(of: call.request.http, clusterID: call.worker.context.identity.id)
        cookie.set(cookieToken, in: &response)
        call.respond(response)
    }

    private static func describe(_ call: APICall, expiryMs: Int64?, token: String? = nil) -> JSON {
        let caller = call.caller
        let context = call.worker.context
        let bootstrap = call.addressForClients(of: context.nodeID) ?? call.client.configuration.bootstrapServers[0]
        return JSON(members: [
            "principal": .string("\(caller.login.principal)"),
            "groups": .strings(caller.login.groups.map(\.description)),
            "anonymous": .bool(caller.login.principal == .anonymous),
            "secured": .bool(call.worker.policy.isSecured),
            "restricted": .bool(caller.restrictingAuthorizer != nil),
            "expires": .nullable(expiryMs),
            "clusterId": .string(context.identity.id),
            "version": .string(context.build.version),
            "broker": .integer(context.nodeID.rawValue),
            "bootstrap": .string("\(bootstrap)"),
            "token": token.map(JSON.string),
        ])
    }
}
