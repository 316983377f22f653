extension BrokerKeys {
    /// The settings that must not be ignored silently. The first row that covers a key applies.
    static let safeguards: [Safeguard] = [
        refused(
            "authorizer.class.name", unless: standardAuthorizer,
            "no Java class is loaded; \(standardAuthorizer) turns Martlet's ACLs on"),
        refused("principal.builder.class", "principals come from SASL logins and TLS certificates, not from the class"),
        refused("ssl.engine.factory.class", "OpenSSL checks certificates, not the class"),
        refused(
            "sasl.server.callback.handler.class",
            unless: "org.apache.kafka.common.security.oauthbearer.OAuthBearerValidatorCallbackHandler",
            "the class is not asked who may log in"),
        refused("sasl.oauthbearer.jwt.validator.class", "the class is not asked which tokens are valid"),
        refused("create.topic.policy.class.name", insteadOfPolicyClasses),
        refused("alter.config.policy.class.name", insteadOfPolicyClasses),
        refused("client.quota.callback.class", "the class does not limit any client; quotas set by 'martlet quota' do"),
        warned("ssl.provider", "all algorithms are OpenSSL's"),
        warned("sasl.kerberos.kinit.cmd", "tickets are renewed without a command"),
        warned("security.providers", "all algorithms are OpenSSL's"),
        warned(
            "remote.log.storage.system.enable",
            "Java plugins are not loaded; martlet.remote.url turns tiered storage on"),
        warned("group.streams.assignors", "Java classes are not loaded; all streams groups use sticky"),
    ]

    private static let insteadOfPolicyClasses =
        "no Java class is loaded; rules for topics are set with " + topicPolicy.map(\.name).joined(", ")

    private static func refused(_ name: String, unless harmless: String? = nil, _ consequence: String) -> Safeguard {
        Safeguard(name: name, harmless: harmless, treatment: .refused, consequence: consequence)
    }

    private static func warned(_ name: String, _ consequence: String) -> Safeguard {
        Safeguard(name: name, harmless: nil, treatment: .warned, consequence: consequence)
    }
}
