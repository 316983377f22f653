import MartletHTTPClient
import MartletKafkaConnections
import MartletSASL
import MartletTLS
import MartletTextFormats

/// How a client trusts a registry and logs in there: as at the brokers, unless its settings say otherwise.
package struct RegistryAccess: Sendable {
    /// USER:PASSWORD, if the registry has a login of its own.
    package let userInfo: String?
    package private(set) var authorities: String?
    /// The login at the brokers, if it serves here too.
    package private(set) var inheritedLogin: LoginMethod?

    /// - Parameter setting: looks up one of Kafka's client settings.
    package init(to url: String, security: LinkSecurity, setting: @escaping (String) -> String?) throws {
        userInfo = setting("basic.auth.user.info") ?? setting("schema.registry.basic.auth.user.info")
        // The brokers' password is never sent in the clear.
        guard url.hasPrefix("https://") else { return }
        let trusted = try TLSSettings { setting("schema.registry." + $0) ?? setting($0) }.authorities()
        if !trusted.isEmpty { authorities = trusted.map(\.pem).joined() }
        if userInfo == nil, !url.contains("@") { inheritedLogin = security.credentials }
    }

    /// - Parameter credentials: those of `inheritedLogin`.
    package func prepared(_ request: HTTPClientRequest, _ credentials: SaslCredentials?) -> HTTPClientRequest {
        var request = request
        request.authorities = authorities
        if let value = userInfo.map({ "Basic " + Base64.encode($0.utf8) }) ?? credentials?.httpAuthorization {
            request.headers.append(("Authorization", value))
        }
        return request
    }
}
