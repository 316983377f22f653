import MartletRuntime

/// A complete request.
public struct HTTPRequest: Sendable {
    public let method: HTTPMethod
    public let target: RequestTarget
    public let headers: HTTPHeaders
    /// The body, which is at most as long as the route allows.
    public let body: [UInt8]
    /// The parts of the path for which the route has a name in braces, by that name.
    public let parameters: [String: String]
    /// nil if the client has gone already.
    public internal(set) var peer: SocketAddress?
    /// Whether it came by TLS.
    public internal(set) var isSecure = false

    public init(
        method: HTTPMethod, target: RequestTarget, headers: HTTPHeaders = HTTPHeaders(), body: [UInt8] = [],
        parameters: [String: String] = [:]
    ) {
        self.method = method
        self.target = target
        self.headers = headers
        self.body = body
        self.parameters = parameters
    }
}
