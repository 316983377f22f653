extension BrokerKeys {
    static let security: [ConfigurationKey] = [
        className(
            "principal.builder.class",
            "org.apache.kafka.common.security.authenticator.DefaultKafkaPrincipalBuilder",
            update: .perBroker,
            about: "Java class that derives the user of a connection from its authentication."),
        string("security.providers", nil, about: "Java classes that add security algorithms."),
        string(
            "sasl.mechanism.controller.protocol", "GSSAPI",
            about: "SASL mechanism with which brokers authenticate to controllers."),
        className(
            "sasl.server.callback.handler.class", about: "Java class that checks the SASL credentials of clients."),
        className(
            "sasl.client.callback.handler.class",
            about: "Java class that supplies the credentials for the broker's SASL connections to other brokers."),
        className(
            "sasl.login.callback.handler.class",
            about: "Java class that supplies the credentials, such as tokens, for the broker's SASL login."),
        className("sasl.login.class", about: "Java class that performs the broker's SASL login."),
        int(
            "sasl.login.connect.timeout.ms", nil,
            about: "Milliseconds that the broker waits for a connection to the OAuth provider."),
        int(
            "sasl.login.read.timeout.ms", nil,
            about: "Milliseconds that the broker waits for a response from the OAuth provider."),
        short(
            "sasl.login.refresh.buffer.seconds", 300, update: .perBroker,
            about: "Seconds before an OAuth token expires at which it is refreshed at the latest."),
        short(
            "sasl.login.refresh.min.period.seconds", 60, update: .perBroker,
            about: "Shortest time in seconds between two refreshes of an OAuth token."),
        double(
            "sasl.login.refresh.window.factor", "0.8", update: .perBroker,
            about: "Fraction of an OAuth token's lifetime after which the token is refreshed, from 0.5 to 1."),
        double(
            "sasl.login.refresh.window.jitter", "0.05", update: .perBroker,
            about: "Largest random fraction of an OAuth token's lifetime that is added to the time until its refresh."),
        long(
            "sasl.login.retry.backoff.ms", 100,
            about: "Milliseconds before a failed login to the OAuth provider is retried; doubles each time."),
        long(
            "sasl.login.retry.backoff.max.ms", 10_000,
            about: "Longest time in ms before a failed login to the OAuth provider is retried."),
        string(
            "sasl.kerberos.kinit.cmd", "/usr/bin/kinit", update: .perBroker,
            about: "Path of the command kinit, which gets Kerberos tickets."),
        string(
            "sasl.oauthbearer.scope.claim.name", "scope",
            about: "Name of the claim in an OAuth token that holds the scope."),
        className(
            "sasl.oauthbearer.jwt.retriever.class", "org.apache.kafka.common.security.oauthbearer.DefaultJwtRetriever",
            about: "Java class that gets tokens from the OAuth provider."),
        className(
            "sasl.oauthbearer.jwt.validator.class", "org.apache.kafka.common.security.oauthbearer.DefaultJwtValidator",
            about: "Java class that checks OAuth tokens."),
        string(
            "sasl.oauthbearer.assertion.algorithm", "RS256", .oneOfIgnoringCase(["ES256", "RS256"]),
            about: "Algorithm that signs the assertion with which the broker asks the OAuth provider for tokens."),
        string(
            "sasl.oauthbearer.assertion.claim.aud", nil,
            about: "Audience (claim aud) of the assertion with which the broker asks the OAuth provider for tokens."),
        int(
            "sasl.oauthbearer.assertion.claim.exp.seconds", 300, .between(0, 86_400),
            about: "Seconds that an assertion for the OAuth provider is valid after its creation."),
        string(
            "sasl.oauthbearer.assertion.claim.iss", nil,
            about: "Issuer (claim iss) of the assertion with which the broker asks the OAuth provider for tokens."),
        boolean(
            "sasl.oauthbearer.assertion.claim.jti.include", false,
            about: "Whether each assertion for the OAuth provider has a unique id (claim jti)."),
        int(
            "sasl.oauthbearer.assertion.claim.nbf.seconds", 60, .between(0, 3600),
            about: "Seconds before its creation from which an assertion for the OAuth provider is valid."),
        string(
            "sasl.oauthbearer.assertion.claim.sub", nil,
            about: "Subject (claim sub) of the assertion with which the broker asks the OAuth provider for tokens."),
        string(
            "sasl.oauthbearer.assertion.file", nil,
            about: "File with a ready assertion for the OAuth provider. Overrides all other settings for assertions."),
        string(
            "sasl.oauthbearer.assertion.private.key.file", nil,
            about: "File with the private key, in PEM, that signs assertions for the OAuth provider."),
        password(
            "sasl.oauthbearer.assertion.private.key.passphrase",
            about: "Passphrase of the private key in sasl.oauthbearer.assertion.private.key.file."),
        string(
            "sasl.oauthbearer.assertion.template.file", nil,
            about: "File with headers and claims that are copied into assertions for the OAuth provider."),
    ].withoutEffect
}
