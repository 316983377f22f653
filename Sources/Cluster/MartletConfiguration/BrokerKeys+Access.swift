extension BrokerSetting<String> {
    public static let authorizerClassName = Self(
        string(
            "authorizer.class.name", "",
            about: "\(BrokerKeys.standardAuthorizer) turns ACLs on; empty: everybody may do everything."))

    public static let superUsers = Self(
        string(
            "super.users", "", about: "Users that may do everything whatever the ACLs say, separated by semicolons."))

    public static let authorizerMode = Self(
        string(
            "martlet.authorizer.mode", "enforce", .oneOf(["enforce", "observe"]), update: .clusterWide,
            about: "With observe, the authorizer lets every request pass, and counts those that it would refuse."))

    public static let auditFile = Self(
        string("martlet.audit.file", "", about: "File that gets a line of JSON for each login, refusal and change."))

    public static let auditTopic = Self(
        string(
            "martlet.audit.topic", "", about: "Topic that gets a record of JSON for each login, refusal and change."))
}

extension BrokerSetting<Bool> {
    public static let allowEveryoneIfNoAclFound = Self(
        boolean(
            "allow.everyone.if.no.acl.found", false, about: "Whether everybody may use a resource that has no ACL."))

    public static let securityAcceptOpen = Self(
        boolean(
            "martlet.security.accept.open", false,
            about: "Whether the broker starts without the authorizer or the logins that its data was served with."))
}

extension BrokerSetting<[String]> {
    public static let configProviders = Self(
        list(
            "config.providers", "", update: .clusterWide,
            about: "Names of the providers that replace placeholders such as ${env:NAME}; read at the start only."))
}

extension BrokerKeys {
    /// The value of `authorizer.class.name` that turns ACLs on.
    public static let standardAuthorizer = "org.apache.kafka.metadata.authorizer.StandardAuthorizer"
    public static let authorizerMode = BrokerSetting.authorizerMode.name

    /// The keys that decide who is let in, beside `listeners`.
    static let protections: Set<String> = [
        "authorizer.class.name", "super.users", "allow.everyone.if.no.acl.found", authorizerMode,
        "listener.security.protocol.map", "ssl.client.auth", "martlet.ssl.crl.location",
    ]

    /// The name in IncrementalAlterConfigs by which a broker stores its metadata in an etcd that has lost it. It is no setting.
    package static let metadataRecovery = "martlet.metadata.recover"

    /// Whether a change of this setting at run time decides who gets the metadata, or who is let in. The name may have a listener's prefix.
    package static func decidesTrust(_ name: String) -> Bool {
        let key = definition(name)?.name ?? name
        return protections.contains(key) || key.hasPrefix("ssl.truststore.") || key == BrokerSetting.metadataStore.name
            || key == metadataRecovery
    }

    static let access = definitions(
        .authorizerClassName, .superUsers, .allowEveryoneIfNoAclFound, .authorizerMode, .securityAcceptOpen,
        .configProviders, .auditFile, .auditTopic)
}
