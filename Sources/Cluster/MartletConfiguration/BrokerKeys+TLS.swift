extension BrokerSetting<Bool> {
    public static let sslAllowDnChanges = Self(
        boolean(
            "ssl.allow.dn.changes", false,
            about: "Whether a certificate that is replaced by a changed setting may get another distinguished name."))

    public static let sslAllowSanChanges = Self(
        boolean(
            "ssl.allow.san.changes", false,
            about: "Whether a certificate that is replaced by a changed setting may get other alternative names."))
}

extension BrokerSetting<String> {
    public static let sslClientAuth = Self(
        string(
            "ssl.client.auth", "none", .oneOf(["required", "requested", "none"]), update: .perBroker,
            about: "Whether clients must present a TLS certificate (required), may do so (requested) or need none."))

    public static let sslPrincipalMappingRules = Self(
        string(
            "ssl.principal.mapping.rules", "DEFAULT",
            about: "Rules that turn the names in client certificates into user names; the first that matches applies."))
}

extension BrokerKeys {
    static let tls = typedTLS + sharedTLS

    private static let typedTLS = definitions(
        .sslAllowDnChanges, .sslAllowSanChanges, .sslClientAuth, .sslPrincipalMappingRules)

    /// The keys that `TLSSettings` looks up by name, because it reads the properties of clients too.
    private static let sharedTLS: [ConfigurationKey] = [
        list(
            "ssl.cipher.suites", "", update: .perBroker,
            about: """
                Cipher suites that TLS connections may use, comma separated; empty: those with forward secrecy and \
                AEAD.
                """),
        list(
            "ssl.enabled.protocols", "TLSv1.2,TLSv1.3", update: .perBroker,
            about: "TLS versions that connections may use, comma separated."),
        string(
            "ssl.endpoint.identification.algorithm", "https", update: .perBroker,
            about: "How the host name in a server's TLS certificate is checked: https, or empty for no check."),
        password(
            "ssl.key.password", update: .perBroker,
            about: "Password of the private key in the key store or in ssl.keystore.key."),
        password(
            "ssl.keystore.certificate.chain", update: .perBroker,
            about: "Certificate chain of the broker for TLS, in PEM."),
        password("ssl.keystore.key", update: .perBroker, about: "Private key of the broker for TLS, in PEM."),
        string(
            "ssl.keystore.location", nil, update: .perBroker,
            about: "Key store: the file with the broker's private key and certificates for TLS."),
        password(
            "ssl.keystore.password", update: .perBroker, about: "Password of the key store in ssl.keystore.location."),
        password(
            "ssl.truststore.certificates", update: .perBroker,
            about: "Certificates that the broker trusts in TLS connections, in PEM."),
        string(
            "ssl.truststore.location", nil, update: .perBroker,
            about: "Trust store: the file with the certificates that the broker trusts in TLS connections."),
        password(
            "ssl.truststore.password", update: .perBroker,
            about: "Password of the trust store in ssl.truststore.location."),
        string(
            "martlet.ssl.key.location", nil,
            about: "File with the broker's private key in PEM, if ssl.keystore.location has only its certificates."),
        string(
            "martlet.ssl.crl.location", nil, update: .perBroker,
            about: "File with a revocation list of each authority that issues certificates to peers, in PEM or DER."),
    ]

    /// Keys that choose among Java's implementations. The format of a store is told by its content.
    static let javaTLS: [ConfigurationKey] = [
        className(
            "ssl.engine.factory.class", update: .perBroker,
            about: "Java class that creates the engines for TLS connections."),
        string(
            "ssl.keymanager.algorithm", "SunX509", update: .perBroker,
            about: "Algorithm of Java's key manager for TLS."),
        string(
            "ssl.keystore.type", "JKS", update: .perBroker,
            about: "Format of the key store in ssl.keystore.location: JKS, PKCS12 or PEM."),
        string(
            "ssl.protocol", "TLSv1.3", update: .perBroker,
            about: "TLS version for which Java's TLS context is created."),
        string(
            "ssl.provider", nil, update: .perBroker,
            about: "Java security provider for TLS; when not set, Java's default."),
        string(
            "ssl.secure.random.implementation", nil, update: .perBroker,
            about: "Java's random number generator for TLS; when not set, Java's default."),
        string(
            "ssl.trustmanager.algorithm", "PKIX", update: .perBroker,
            about: "Algorithm of Java's trust manager, which checks TLS certificates."),
        string(
            "ssl.truststore.type", "JKS", update: .perBroker,
            about: "Format of the trust store in ssl.truststore.location: JKS, PKCS12 or PEM."),
    ].withoutEffect
}
