import MartletTextFormats

/// The console as a client of the provider. It makes the two requests of a login.
package struct OpenIDClient: Sendable {
    /// The form that is posted to the token endpoint.
    package struct TokenRequest: Equatable, Sendable {
        package let form: String
        /// The value of the header `Authorization`.
        package let authorization: String?
    }

    private typealias Field = (name: String, value: String)

    private let id: String
    private let secret: String?
    private let redirectURL: String
    private let scopes: [String]

    /// - Parameters:
    ///   - secret: nil for a public client.
    ///   - scopes: those besides `openid`.
    package init(id: String, secret: String?, redirectURL: String, scopes: [String]) {
        self.id = id
        self.secret = secret
        self.redirectURL = redirectURL
        self.scopes = ["openid"] + scopes
    }

    /// The page of the provider at which the user logs in (OpenID Connect Core 1.0, section 3.1.2.1).
    package func authorizationURL(for login: LoginSecret, at provider: ProviderMetadata) -> String {
        let query = Self.encode([
            ("response_type", "code"),
            ("client_id", id),
            ("redirect_uri", redirectURL),
            ("scope", scopes.joined(separator: " ")),
            ("state", login.state),
            ("nonce", login.nonce),
            ("code_challenge", login.codeChallenge),
            ("code_challenge_method", "S256"),
        ])
        let separator = provider.authorizationEndpoint.contains("?") ? "&" : "?"
        return provider.authorizationEndpoint + separator + query
    }

    /// The request that exchanges an authorization code for tokens (RFC 6749, sections 4.1.3 and 2.3.1).
    package func tokenRequest(code: String, of login: LoginSecret, at provider: ProviderMetadata) -> TokenRequest {
        var fields: [Field] = [
            ("grant_type", "authorization_code"),
            ("code", code),
            ("redirect_uri", redirectURL),
            ("code_verifier", login.codeVerifier),
        ]
        if let secret, !provider.needsSecretInBody {
            let credentials = Base64.encode("\(id.percentEncoded):\(secret.percentEncoded)".utf8)
            return TokenRequest(form: Self.encode(fields), authorization: "Basic " + credentials)
        }
        fields.append(("client_id", id))
        if let secret { fields.append(("client_secret", secret)) }
        return TokenRequest(form: Self.encode(fields), authorization: nil)
    }

    private static func encode(_ fields: [Field]) -> String {
        fields.map { "\($0.name)=\($0.value.percentEncoded)" }.joined(separator: "&")
    }
}
