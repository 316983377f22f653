extension BrokerKeys {
    /// The value of `authorizer.class.name` that turns ACLs on.
    public static let standardAuthorizer = "org.apache.kafka.metadata.authorizer.StandardAuthorizer"
    public static let authorizerMode = "martlet.authorizer.mode"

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
        string("martlet.audit.file", "", about: "File that gets a line of JSON for each login, refusal and change."),
        string(
            "martlet.audit.topic", "", about: "Topic that gets a record of JSON for each login, refusal and change."),
    ]
}
