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
        (self.endpoint, self.http, self.peer) = (endpoint, http, peer)
        // Proxies log queries, and forms of other sites can send them.
        guard [.get, .delete].contains(endpoint.method) || http.target.query.isEmpty else {
            throw Problem(.badRequest, "this request takes its parameters in the body")
        }
        if endpoint.kind == .login {
            let body = try Parameters(http, known: endpoint.parameters)
            credentials =
                try body.text("token").map { .bearer(token: $0) }
                ?? .plain(user: body.requiredText("user"), password: body.requiredText("password"))
        } else if let header = http.headers["Authorization"] {
            credentials = SaslCredentials(httpAuthorization: header)
            guard credentials != nil else {
                throw Problem(.unauthorized, "the header Authorization must be Basic or Bearer")
            }
        } else {
            credentials = nil
        }
    }
}
