extension BrokerKeys {
    /// The keys of `SaslSettings`, and those of the login at other brokers.
    static let sasl: [ConfigurationKey] = [
        int(
            "connection.failed.authentication.delay.ms", 100, .atLeast(0),
            about: "Milliseconds until the broker closes a connection whose authentication failed."),
        long(
            "connections.max.reauth.ms", 0,
            about: "Milliseconds after which a client must authenticate again; 0: never."),
        list(
            "sasl.enabled.mechanisms", "GSSAPI", update: .perBroker,
            about: "SASL mechanisms with which clients may authenticate, comma separated."),
        password(
            "sasl.jaas.config", update: .perBroker,
            about: "Login module for SASL and its options, in the format of Java's JAAS files."),
        int(
            "sasl.server.max.receive.size", 524_288,
            about: "Largest message in bytes that a client may send before its SASL login; 32768 unless it is set."),
        list(
            "sasl.oauthbearer.expected.audience", "",
            about: "Audiences of which an OAuth token must name one in its claim aud."),
        string(
            "sasl.oauthbearer.expected.issuer", nil,
            about: "Issuer that an OAuth token must name in its claim iss."),
        boolean(
            "sasl.oauthbearer.allow.unverified.audience", false,
            about: "Whether sasl.oauthbearer.expected.audience may be left out; then tokens for any audience log in."),
        boolean(
            "sasl.oauthbearer.allow.unverified.issuer", false,
            about: "Whether sasl.oauthbearer.expected.issuer may be left out; then tokens of any issuer log in."),
        string(
            "sasl.oauthbearer.jwks.endpoint.url", nil,
            about: "URL of the OAuth provider's public keys, with which the broker checks tokens."),
        long(
            "sasl.oauthbearer.jwks.endpoint.refresh.ms", 3_600_000,
            about: "Milliseconds between two reads of the OAuth provider's public keys."),
        long(
            "sasl.oauthbearer.jwks.endpoint.retry.backoff.ms", 100,
            about: "Milliseconds before a failed read of the OAuth provider's keys is tried again; doubles each time."),
        long(
            "sasl.oauthbearer.jwks.endpoint.retry.backoff.max.ms", 10_000,
            about: "Longest time in ms before a failed read of the OAuth provider's keys is tried again."),
        int(
            "sasl.oauthbearer.clock.skew.seconds", 30,
            about: "Seconds that the clocks of the OAuth provider and the broker may differ."),
        string(
            "sasl.oauthbearer.sub.claim.name", "sub", about: "Name of the claim in an OAuth token that holds the user."),
        password(
            "delegation.token.secret.key",
            about: "Secret key with which brokers create and check delegation tokens; the same on all brokers."),
        long(
            "delegation.token.max.lifetime.ms", 604_800_000, .atLeast(1),
            about: "Milliseconds after which a delegation token can no longer be renewed."),
        long(
            "delegation.token.expiry.time.ms", 86_400_000, .atLeast(1),
            about: "Milliseconds that a delegation token is valid unless it is renewed."),
        long(
            "delegation.token.expiry.check.interval.ms", 3_600_000, .atLeast(1),
            about: "Milliseconds between two searches for expired delegation tokens."),
        password(
            "martlet.sasl.initial.credentials",
            about: "Salted SCRAM credentials that are stored if the cluster has never had a user, comma separated."),
        boolean(
            "martlet.sasl.plain.without.tls", false,
            about: "Whether a listener without TLS may have the mechanism PLAIN, which sends passwords as they are."),
        string(
            "martlet.sasl.oauthbearer.groups.claim", nil,
            about: "Claim of an OAuth token whose values become principals Group:NAME; dots lead into objects."),
        string(
            "martlet.sasl.oauthbearer.jwks.ca.file", nil,
            about: "File with certificates in PEM that the OAuth provider is checked by; when not set, the system's."),
        string(
            "sasl.mechanism.inter.broker.protocol", "GSSAPI", update: .perBroker,
            about: "SASL mechanism with which brokers authenticate to each other."),
        string("sasl.oauthbearer.scope", nil, about: "Scope that the broker requests when it gets an OAuth token."),
        string("sasl.oauthbearer.token.endpoint.url", nil, about: "URL at which the OAuth provider issues tokens."),
        string(
            "sasl.oauthbearer.client.credentials.client.id", nil,
            about: "Client id with which the broker gets tokens from the OAuth provider."),
        password(
            "sasl.oauthbearer.client.credentials.client.secret",
            about: "Client secret with which the broker gets tokens from the OAuth provider."),
    ]
}
