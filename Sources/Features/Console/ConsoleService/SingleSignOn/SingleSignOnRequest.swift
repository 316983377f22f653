import MartletHTTPServer
import MartletRuntime

/// A step of single sign-on, as the HTTP thread hands it on. Anybody may send one.
struct SingleSignOnRequest: Sendable {
    /// The operations of `openapi.json` that need no login.
    enum Step: CaseIterable {
        /// Says whether there is single sign-on.
        case describe
        /// Returns the provider's page for a new login.
        case begin
        /// Takes what the provider has sent back, and opens the session.
        case finish

        var method: HTTPMethod { self == .describe ? .get : .post }
        /// The path below `/api/v1`.
        var path: String { self == .finish ? "/session/sso/callback" : "/session/sso" }
        var parameters: [String] { self == .finish ? ["code", "state", "iss"] : [] }
    }

    static let maximumBodyBytes = 16 << 10

    let step: Step
    let http: HTTPRequest
    let peer: SocketAddress
    /// The provider's response; nil unless the step is `finish`.
    let callback: AuthorizationResponse?

    init(_ http: HTTPRequest, step: Step) throws {
        guard let peer = http.peer else { throw Problem(.badRequest, detail: "the client has gone") }
        let callback = try AuthorizationResponse.read(from: http, step: step)
        self.step = step
        self.http = http
        self.peer = peer
        self.callback = callback
    }
}

/// The parameters with which the provider has sent the browser back (RFC 6749, section 4.1.2).
struct AuthorizationResponse: Sendable {
    let code: String
    let state: String
    /// Only some providers name themselves (RFC 9207).
    let issuer: String?

    /// Not inlined, for the same reason as `APIRequest.credentials`.
    @inline(never)
    fileprivate static func read(from http: HTTPRequest, step: SingleSignOnRequest.Step) throws -> Self? {
        guard http.target.query.isEmpty else { throw Problem(.badRequest, detail: "this request takes no query") }
        let parameters = try Parameters(http, known: step.parameters)
        guard step == .finish else { return nil }
        let code = try parameters.requiredText("code")
        let state = try parameters.requiredText("state")
        return AuthorizationResponse(code: code, state: state, issuer: try parameters.text("iss"))
    }
}
