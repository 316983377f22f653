extension BrokerKeys {
    /// The value of `authorizer.class.name` that turns ACLs on.
    public static let standardAuthorizer = "org.apache.kafka.metadata.authorizer.StandardAuthorizer"
    public static let authorizerMode = "martlet.authorizer.mode"

    /// The keys that decide who is let in, beside `listeners`.
    static let protections: Set<String> = [
        "authorizer.class.name", "super.users", "allow.everyone.if.no.acl.found", authorizerMode,
        "listener.security.protocol.map", "ssl.client.auth", "martlet.ssl.crl.location",
    ]

    static let access: [ConfigurationKey] = [
        string(
            "authorizer.class.name", "",
            about: "\(standardAuthorizer) turns ACLs on; empty: everybody may do everything."),
        string(
            "super.users", "", about: "Users that may do everything whatever the ACLs say, separated by semicolons."),
        boolean(
            "allow.everyone.if.no.acl.found", false, about: "Whether everybody may use a resource that has no ACL."),
        string(
            authorizerMode, "enforce", .oneOf(["enforce", "observe"]), update: .clusterWide,
            about: "With observe, the authorizer lets every request pass, and counts those that it would refuse."),
        boolean(
            "martlet.security.accept.open", false,
            about: "Whether the broker starts without the authorizer or the logins that its data was served with."),
        list(
            "config.providers", "", update: .clusterWide,
            about: "Names of the providers that replace placeholders such as ${env:NAME}; read at the start only."),
        string("martlet.audit.file", "", about: "File that gets a line of JSON for each login, refusal and change."),
        string(
            "martlet.audit.topic", "", about: "Topic that gets a record of JSON for each login, refusal and change."),
    ]
}
