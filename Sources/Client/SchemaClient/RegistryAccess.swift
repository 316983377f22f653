import HTTPClient
import KafkaConnections
import Runtime
import SASL
import TLS
import TextFormats

/// How a command trusts a registry and logs in there: as at the brokers, unless its settings say otherwise.
package struct RegistryAccess {
    /// USER:PASSWORD, if the registry has a login of its own.
    package let userInfo: String?
    package private(set) var authorities: String?
    private var inherited: (login: LoginMethod, pool: BlockingPool)?

    /// - Parameter setting: looks up one of Kafka's client settings.
    package init(to url: String, security: LinkSecurity, setting: @escaping (String) -> String?) throws {
        userInfo = setting("basic.auth.user.info") ?? setting("schema.registry.basic.auth.user.info")
        // The brokers' password is never sent in the clear.
        guard url.hasPrefix("https://") else { return }
        let trusted = try TLSSettings { setting("schema.registry." + $0) ?? setting($0) }.authorities()
        if !trusted.isEmpty { authorities = trusted.map(\.pem).joined() }
        if let login = security.login, !url.contains("@") {
            inherited = (login, try BlockingPool(name: "login", threads: 1))
        }
    }

    /// May wait for a token.
    func prepare(_ request: inout HTTPClientRequest) throws {
        request.authorities = authorities
        if let value = try authorization() { request.headers.append(("Authorization", value)) }
    }

    private func authorization() throws -> String? {
        if let userInfo { return "Basic " + Base64.encode(userInfo.utf8) }
        guard let inherited else { return nil }
        var outcome: CredentialSource.Outcome?
        try EventLoop.run(name: "login") { eventLoop in
            CredentialSource(inherited.login, on: eventLoop, pool: inherited.pool).get {
                outcome = $0
                eventLoop.stop()
            }
        }
        return try outcome?.get().httpAuthorization
    }
}
