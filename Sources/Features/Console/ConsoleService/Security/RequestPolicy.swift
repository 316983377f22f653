import HTTPServer
import KafkaConnections
import MartletConfiguration
import Runtime

/// Decides by where a request comes from: against DNS rebinding, requests that other sites make a browser send, and open
/// brokers on open networks.
struct RequestPolicy: Sendable {
    /// Whether logins are checked. Otherwise everybody is anonymous, and may do everything.
    let isSecured: Bool
    private let admitsAnonymous: Bool
    private let admitsRemoteAnonymous: Bool
    private let hosts: Set<String>

    init(_ configuration: BrokerConfiguration) {
        let settings = configuration.observability
        (admitsAnonymous, admitsRemoteAnonymous) = (
            configuration.admitsAnonymousClients, settings.admitsRemoteAnonymous
        )
        isSecured = !admitsAnonymous || configuration.settings.hasAuthorizer
        hosts = Set(["localhost"] + settings.consoleHosts + settings.httpListeners.map { $0.host.lowercased() })
    }

    func admitsAnonymous(_ request: HTTPRequest) -> Bool {
        let isProxied = ["Forwarded", "X-Forwarded-For", "X-Real-IP"].contains { request.headers[$0] != nil }
        return admitsAnonymous && (admitsRemoteAnonymous || request.peer?.isLoopback == true && !isProxied)
    }

    /// For files and for the API.
    func checkAddresses(_ request: HTTPRequest) throws(Problem) {
        guard isSecured || admitsAnonymous(request) else {
            throw Problem(
                .forbidden,
                "a broker without security serves this only on loopback; martlet.console.anonymous.remote=true opens it to everybody"
            )
        }
        // With TLS the browser has compared the name with the certificate.
        guard !request.isSecure, let header = request.headers["Host"] else { return }
        guard let host = BrokerAddress(header)?.host.lowercased(),
            hosts.contains(host) || SocketAddress(host, port: 0) != nil
        else {
            throw Problem(.forbidden, "the name in the header Host is unknown: add it to martlet.console.hosts")
        }
    }

    /// For the API.
    func checkOrigin(_ request: HTTPRequest) throws(Problem) {
        let (headers, host) = (request.headers, request.headers["Host"] ?? "")
        let isOwn =
            headers["Sec-Fetch-Site"].map(["same-origin", "none"].contains)
            ?? headers["Origin"].map { $0 == "https://\(host)" || !request.isSecure && $0 == "http://\(host)" } ?? true
        guard isOwn else { throw Problem(.forbidden, "requests from other sites are refused") }
        let type = headers["Content-Type"]?.prefix { $0 != ";" && $0 != " " }.lowercased()
        guard request.body.isEmpty || type == "application/json" else {
            throw Problem(.unsupportedMediaType, "a body needs the header Content-Type: application/json")
        }
    }
}

extension HTTPRequest {
    /// Throws if others on the network could read a secret in the request.
    func checkConfidentiality() throws(Problem) {
        guard !isSecure, peer?.isLoopback != true else { return }
        throw Problem(
            .forbidden, "passwords and tokens need HTTPS, except on loopback: use https:// in martlet.http.listeners")
    }
}
