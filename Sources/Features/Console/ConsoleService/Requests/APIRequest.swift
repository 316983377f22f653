import BrokerCore
import HTTPServer
import Runtime
import SASL

/// A request to the API, as the HTTP thread hands it on.
struct APIRequest: Sendable {
    let endpoint: Endpoint
    let http: HTTPRequest
    let peer: SocketAddress
    /// Of the header `Authorization`, or of the body of a login.
    let credentials: SaslCredentials?

    init(_ http: HTTPRequest, to endpoint: Endpoint) throws {
        guard let peer = http.peer else { throw Problem(.badRequest, "the client has gone") }
        // Proxies log queries, and forms of other sites can send them.
        guard [.get, .delete].contains(endpoint.method) || http.target.query.isEmpty else {
            throw Problem(.badRequest, "this request takes its parameters in the body")
        }
        let credentials = try Self.credentials(of: http, to: endpoint)
        (self.endpoint, self.http, self.peer, self.credentials) = (endpoint, http, peer, credentials)
    }

    /// As a part of the initializer, the optimized code of Swift 6.3 crashed on the way out with an error.
    @inline(never)
    private static func credentials(of http: HTTPRequest, to endpoint: Endpoint) throws -> SaslCredentials? {
        if endpoint.kind == .login {
            let body = try Parameters(http, known: endpoint.parameters)
            if let token = try body.text("token") { return .bearer(token: token) }
            let user = try body.requiredText("user")
            let password = try body.requiredText("password")
            return .plain(user: user, password: password)
        }
        guard let header = http.headers["Authorization"] else { return nil }
        guard let credentials = SaslCredentials(httpAuthorization: header) else {
            throw Problem(.unauthorized, "the header Authorization must be Basic or Bearer")
        }
        return credentials
    }
}
