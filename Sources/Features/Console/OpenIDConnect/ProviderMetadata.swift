import MartletTextFormats

/// What a login needs of a provider's discovery document (OpenID Connect Discovery 1.0, section 3).
package struct ProviderMetadata: Equatable, Sendable {
    package static let maximumBytes = 256 << 10
    private static let maximumURLBytes = 2_048

    package let authorizationEndpoint: String
    package let tokenEndpoint: String
    /// Whether the token endpoint takes a client's secret only in the body, and not by Basic authentication.
    let needsSecretInBody: Bool

    /// The address of an issuer's document.
    package static func url(ofIssuer issuer: String) -> String {
        let base = issuer.hasSuffix("/") ? String(issuer.dropLast()) : issuer
        return base + "/.well-known/openid-configuration"
    }

    /// - Throws: if `text` is no discovery document of `issuer`, or if an endpoint is less secure than the issuer.
    package init(_ text: [UInt8], issuer: String) throws(OpenIDError) {
        guard text.count <= Self.maximumBytes, let document = try? JSON(text), document.members != nil else {
            throw OpenIDError("the discovery document is not a JSON object")
        }
        guard document["issuer"]?.stringValue == issuer else {
            throw OpenIDError("the discovery document's issuer is not exactly sasl.oauthbearer.expected.issuer")
        }
        let schemes = issuer.hasPrefix("http://") ? ["https://", "http://"] : ["https://"]
        authorizationEndpoint = try Self.endpoint("authorization_endpoint", of: document, schemes: schemes)
        tokenEndpoint = try Self.endpoint("token_endpoint", of: document, schemes: schemes)
        let methods = document["token_endpoint_auth_methods_supported"]?.elements?.compactMap(\.stringValue) ?? []
        needsSecretInBody = methods.contains("client_secret_post") && !methods.contains("client_secret_basic")
    }

    /// A browser navigates to an endpoint, and the broker connects to one. So it must not be `javascript:` or `file:`.
    private static func endpoint(_ name: String, of document: JSON, schemes: [String]) throws(OpenIDError) -> String {
        guard let url = document[name]?.stringValue, url.utf8.count <= maximumURLBytes,
            url.utf8.allSatisfy(isAllowedInURL), schemes.contains(where: { url.hasPrefix($0) })
        else {
            throw OpenIDError("the discovery document's \(name) is no URL with \(schemes.joined(separator: " or "))")
        }
        return url
    }

    /// An endpoint has no fragment (RFC 6749, section 3.1).
    private static func isAllowedInURL(_ byte: UInt8) -> Bool {
        (UInt8(ascii: "!")...UInt8(ascii: "~")).contains(byte) && byte != UInt8(ascii: "#")
    }
}
