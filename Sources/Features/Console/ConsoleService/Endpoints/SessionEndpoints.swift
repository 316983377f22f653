import Admin
import BrokerCore
import Bytes
import HTTPServer
import KafkaClientCore
import KafkaConnections
import MartletConfiguration
import Metadata
import TextFormats

enum SessionEndpoints {
    private static let lifetimeMs: Int64 = 8 * 3_600_000

    static var all: [Endpoint] {
        [
            Endpoint(.get, "/session") { call, _ in
                call.respond(HTTPResponse(describe(call, expiryMs: call.caller.identity.expiryMs)))
            },
            Endpoint(.post, "/session", .login, takes: ["user", "password", "token"], logIn),
            Endpoint(.delete, "/session") { call, _ in respond(call, .noContent, token: nil) },
        ]
    }

    /// Shard 0 has checked the credentials.
    private static func logIn(_ call: APICall, _: Parameters) throws {
        guard RequestPolicy(call.worker.context.configuration).isSecured else {
            throw Problem(.conflict, "this broker has no security, so there is no login")
        }
        let (identity, signer) = (call.caller.identity, call.caller.signer)
        let expiryMs = min(identity.expiryMs ?? .max, call.nowMs + lifetimeMs)
        let claims = UserClaims(login: identity.login, password: identity.fingerprint.map(signer.seal))
        let token = signer.sign(claims.encoded, for: .session, until: expiryMs)
        guard token.utf8.count <= SessionCookie.maximumTokenBytes else {
            throw Problem(.contentTooLarge, "the user's groups do not fit into a cookie: use a token with fewer")
        }
        respond(call, HTTPResponse(describe(call, expiryMs: expiryMs, token: token)), token: token)
    }

    private static func respond(_ call: APICall, _ response: HTTPResponse, token: String?) {
        var response = response
        SessionCookie(of: call.request.http, clusterID: call.worker.context.identity.id).set(token, in: &response)
        call.respond(response)
    }

    private static func describe(_ call: APICall, expiryMs: Int64?, token: String? = nil) -> JSON {
        let (caller, context) = (call.caller, call.worker.context)
        let bootstrap = call.addressForClients(of: context.nodeID) ?? call.client.configuration.bootstrapServers[0]
        return JSON(members: [
            "principal": .string("\(caller.login.principal)"),
            "groups": .strings(caller.login.groups.map(\.description)),
            "anonymous": .bool(caller.login.principal == .anonymous),
            "secured": .bool(RequestPolicy(context.configuration).isSecured),
            "expires": .nullable(expiryMs), "clusterId": .string(context.identity.id),
            "version": .string(context.build.version),
            "broker": .integer(context.nodeID.rawValue),
            "bootstrap": .string("\(bootstrap)"),
            "token": token.map(JSON.string),
        ])
    }
}
