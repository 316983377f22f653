/// How connections are encrypted. The brokers' certificates and host names are checked.
///
/// Key stores in PKCS #12 and the other `ssl.*` settings come from ``KafkaClient/Configuration/init(properties:)``.
public struct TLSOptions: Sendable {
    let properties: SecretProperties
}

extension TLSOptions {
    /// All files are in PEM, and are read when the client starts.
    ///
    /// - Parameters:
    ///   - authoritiesFile: the certificates to trust; nil for the system's.
    ///   - certificateFile: the client's certificate, for mutual TLS.
    ///   - keyFile: its private key.
    public init(authoritiesFile: String? = nil, certificateFile: String? = nil, keyFile: String? = nil) {
        properties = [
            "ssl.ca.location": authoritiesFile, "ssl.certificate.location": certificateFile,
            "ssl.key.location": keyFile,
        ]
    }
}

/// How a client logs in. It logs in again before a session ends (KIP-368).
public struct SASLOptions: Sendable {
    let properties: SecretProperties

    /// PLAIN, which sends the password itself, and so belongs with TLS.
    public static func plain(user: String, password: String) -> Self { login("PLAIN", user, password) }

    /// SCRAM-SHA-256 (RFC 7677).
    public static func scramSHA256(user: String, password: String) -> Self { login("SCRAM-SHA-256", user, password) }

    /// SCRAM-SHA-512.
    public static func scramSHA512(user: String, password: String) -> Self { login("SCRAM-SHA-512", user, password) }

    /// OAUTHBEARER with the token in a file, which is read for each login.
    public static func oauthBearer(tokenFile: String) -> Self {
        Self(properties: [
            "sasl.mechanism": "OAUTHBEARER", "sasl.oauthbearer.token.endpoint.url": "file://\(tokenFile)",
        ])
    }

    /// OAUTHBEARER with tokens from an identity provider, by the grant of client credentials (KIP-768).
    public static func oauthBearer(tokenEndpoint: String, clientID: String, clientSecret: String, scope: String? = nil)
        -> Self
    {
        Self(properties: [
            "sasl.mechanism": "OAUTHBEARER", "sasl.oauthbearer.token.endpoint.url": tokenEndpoint,
            "sasl.oauthbearer.client.id": clientID, "sasl.oauthbearer.client.secret": clientSecret,
            "sasl.oauthbearer.scope": scope,
        ])
    }

    private static func login(_ mechanism: String, _ user: String, _ password: String) -> Self {
        Self(properties: ["sasl.mechanism": mechanism, "sasl.username": user, "sasl.password": password])
    }
}

/// Kafka's client properties, whose values stay hidden when a configuration is printed.
struct SecretProperties: CustomReflectable {
    var values: [String: String]

    var customMirror: Mirror { Mirror(self, children: ["keys": values.keys.sorted()], displayStyle: .struct) }
}

extension SecretProperties: ExpressibleByDictionaryLiteral {
    init(dictionaryLiteral entries: (String, String?)...) {
        values = Dictionary(entries) { $1 }.compactMapValues { $0 }
    }
}
