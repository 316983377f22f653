import MartletConfiguration
import MartletHTTPServer
import MartletKafkaConnections
import MartletRuntime

/// Refuses requests for where they come from, before their credentials are read.
struct RequestPolicy: Sendable {
    private static let proxyHeaders = ["Forwarded", "X-Forwarded-For", "X-Real-IP"]

    /// Whether logins are checked. Otherwise everybody is anonymous, and may do everything.
    let isSecured: Bool
    private let admitsAnonymous: Bool
    private let admitsRemoteAnonymous: Bool
    /// The names that the header `Host` may have without TLS.
    private let hosts: Set<String>

    init(_ configuration: BrokerConfiguration) {
        let settings = configuration.observability
        admitsAnonymous = configuration.admitsAnonymousClients
        admitsRemoteAnonymous = settings.admitsRemoteAnonymous
        isSecured = !admitsAnonymous || configuration.settings.hasAuthorizer
        let listenerHosts = settings.httpListeners.map { $0.host.lowercased() }
        hosts = Set(["localhost"] + settings.consoleHosts + listenerHosts)
    }

    /// Whether the request may be served without a login. By default that needs a client on this machine.
    func admitsAnonymous(_ request: HTTPRequest) -> Bool {
        guard admitsAnonymous else { return false }
        if admitsRemoteAnonymous { return true }
        // A reverse proxy on this machine connects from loopback for the whole network.
        let isProxied = Self.proxyHeaders.contains { request.headers[$0] != nil }
        return request.peer?.isLoopback == true && !isProxied
    }

    /// Checks the client's address, and the name by which it calls this broker. Applies to files and to the API.
    func checkAddresses(_ request: HTTPRequest) throws(Problem) {
        // Otherwise a port that was opened for metrics would let its whole network read and delete topics.
        guard isSecured || admitsAnonymous(request) else {
            throw Problem(
                .forbidden,
                detail: "a broker without security serves this only on loopback; "
                    + "martlet.console.anonymous.remote=true opens it to everybody"
            )
        }
        // With TLS the browser has compared the name with the certificate.
        guard !request.isSecure, let header = request.headers["Host"] else { return }
        guard isKnown(hostHeader: header) else {
            throw Problem(.forbidden, detail: "the name in the header Host is unknown: add it to martlet.console.hosts")
        }
    }

    /// Whether the header has a configured name or an IP address. Any other name may be DNS rebinding:
    ///
    /// 1. A browser on the broker's machine loads a page from `evil.example`.
    /// 2. The attacker makes that name resolve to 127.0.0.1.
    /// 3. The page calls the API. The request is same-origin and comes from loopback; only `Host` gives it away.
    private func isKnown(hostHeader: String) -> Bool {
        guard let host = BrokerAddress(hostHeader)?.host.lowercased() else { return false }
        return hosts.contains(host) || SocketAddress(host, port: 0) != nil
    }

    /// Refuses cross-site request forgery: a page of another site makes a browser call the API, with the user's cookie
    /// or from the user's machine.
    func checkOrigin(_ request: HTTPRequest) throws(Problem) {
        guard isSameOrigin(request) else { throw Problem(.forbidden, detail: "requests from other sites are refused") }
        // A form can post JSON as text/plain. Another site can send application/json only with CORS, which is not
        // served.
        let mediaType = request.headers["Content-Type"]?.prefix { $0 != ";" && $0 != " " }.lowercased()
        guard request.body.isEmpty || mediaType == "application/json" else {
            throw Problem(.unsupportedMediaType, detail: "a body needs the header Content-Type: application/json")
        }
    }

    /// Judges by two headers that browsers set and pages cannot change. Programs send neither, and pass.
    private func isSameOrigin(_ request: HTTPRequest) -> Bool {
        if let site = request.headers["Sec-Fetch-Site"] {
            // "none" stands for the address bar or a bookmark.
            return site == "same-origin" || site == "none"
        }
        guard let origin = request.headers["Origin"] else { return true }
        let host = request.headers["Host"] ?? ""
        // Behind a proxy that terminates TLS, the requests of an HTTPS page arrive without it.
        if origin == "https://\(host)" { return true }
        // Anybody on the network can forge a page that came without TLS, so it must not call the API that has TLS.
        return !request.isSecure && origin == "http://\(host)"
    }
}

extension HTTPRequest {
    /// Throws if others on the network could read a secret in the request.
    func checkConfidentiality() throws(Problem) {
        if isSecure || peer?.isLoopback == true { return }
        throw Problem(
            .forbidden,
            detail: "passwords and tokens need HTTPS, except on loopback: use https:// in martlet.http.listeners")
    }
}
