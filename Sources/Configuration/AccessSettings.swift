extension BrokerSettings {
    public var hasAuthorizer: Bool { value(of: "authorizer.class.name")?.text == BrokerKeys.standardAuthorizer }
    public var auditFile: String? { nonEmpty("martlet.audit.file") }
    public var auditTopic: String? { nonEmpty("martlet.audit.topic") }

    private func nonEmpty(_ name: String) -> String? { written[name].flatMap { $0.text.isEmpty ? nil : $0.text } }
}

extension BrokerConfiguration {
    /// Whether any listener serves a client without a login. Only then does the schema registry.
    public var admitsAnonymous: Bool { !listeners.allSatisfy(settings.authenticates) }
}
