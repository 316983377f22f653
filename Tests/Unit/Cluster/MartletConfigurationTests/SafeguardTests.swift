import Testing

@testable import MartletConfiguration

/// Settings that would make a broker safer are not ignored silently.
@Suite struct SafeguardTests {
    private func configuration(_ file: String) throws(ConfigurationProblems) -> BrokerConfiguration {
        var input = ConfigurationInput()
        input.file = ConfigurationInput.File(path: "server.properties", text: file)
        return try BrokerConfiguration(input)
    }

    private func refusals(_ file: String) -> [String] {
        do {
            _ = try configuration(file)
            return []
        } catch {
            return error.problems.map(\.description)
        }
    }

    @Test func theRefusalNamesTheKeyItsLineAndWhatToDo() {
        let file = """
            node.id=4
            authorizer.class.name=com.example.Authorizer
            allow.everyone.if.no.acl.found=false
            """
        #expect(
            refusals(file) == [
                "allow.everyone.if.no.acl.found (server.properties:3): protects nothing without authorizer.class.name="
                    + BrokerKeys.standardAuthorizer,
                "authorizer.class.name (server.properties:2): is not served yet: no Java class is loaded; "
                    + "\(BrokerKeys.standardAuthorizer) turns Martlet's ACLs on. Remove the setting to start the broker without it",
            ])
    }

    @Test(arguments: [
        "authorizer.class.name=com.example.Authorizer",
        "principal.builder.class=com.example.Builder",
        "ssl.engine.factory.class=com.example.Engines",
        "sasl.server.callback.handler.class=com.example.Handler",
        "create.topic.policy.class.name=com.example.Policy",
        "alter.config.policy.class.name=com.example.Policy", "client.quota.callback.class=com.example.Quotas",
        "listener.name.plaintext.plain.sasl.server.callback.handler.class=com.example.Handler",
    ])
    func isRefused(_ setting: String) throws {
        let found = refusals("\n\(setting)")
        #expect(found.count == 1)
        let name = try #require(setting.split(separator: "=").first)
        #expect(found.first?.hasPrefix("\(name) (server.properties:2): is not served yet: ") == true)
        #expect(found.first?.contains("com.example") == false)
    }

    /// Kafka's defaults, empty values, and settings for a listener that is not opened.
    @Test(arguments: [
        "authorizer.class.name=", "super.users=", "allow.everyone.if.no.acl.found=true",
        "principal.builder.class=org.apache.kafka.common.security.authenticator.DefaultKafkaPrincipalBuilder",
        "security.inter.broker.protocol=PLAINTEXT", "ssl.client.auth=none", "sasl.enabled.mechanisms=GSSAPI",
        "sasl.enabled.mechanisms=", "connections.max.reauth.ms=0", "delegation.token.max.lifetime.ms=604800000",
        "create.topic.policy.class.name=", "ssl.endpoint.identification.algorithm=", "early.start.listeners=PLAINTEXT",
        "unclean.leader.election.enable=true",
    ])
    func asksForNothing(_ setting: String) throws {
        #expect(try configuration(setting).warnings.isEmpty)
    }

    @Test(arguments: [
        "super.users=ann", "super.users=User:ann,User:bob", "super.users=User:CN=a,O=b;User: ann",
        "max.connections.per.ip.overrides=::1:5,10.0.0.1:5,example.com:0",
    ])
    func aNameThatMatchesNoClientIsAWarning(_ setting: String) throws {
        let secured = "\(setting)\nauthorizer.class.name=\(BrokerKeys.standardAuthorizer)"
        #expect(try configuration(secured).warnings.count == 1)
    }

    @Test func superUsersWithoutAnAuthorizerAreAWarning() throws {
        #expect(
            try configuration("super.users=User:ann").warnings.map(\.description) == [
                "super.users (server.properties:1): has no effect without authorizer.class.name="
                    + "\(BrokerKeys.standardAuthorizer): every client may do everything"
            ])
        let secured = "super.users=User:ann\nauthorizer.class.name=\(BrokerKeys.standardAuthorizer)"
        #expect(try configuration(secured).warnings.isEmpty)
    }

    @Test func whatIsSetForAListenerThatIsNotOpenedProtectsNothing() throws {
        let warnings = try configuration("listener.name.controller.ssl.client.auth=required").warnings
        #expect(
            warnings.map(\.description) == [
                "listener.name.controller.ssl.client.auth (server.properties:1): is accepted, without effect"
            ])
    }

    @Test(arguments: [
        ("ssl.provider=Other", "all algorithms are OpenSSL's"),
        ("sasl.kerberos.kinit.cmd=/opt/kinit", "tickets are renewed without a command"),
        ("security.providers=com.example.Provider", "all algorithms are OpenSSL's"),
        (
            "remote.log.storage.system.enable=true",
            "Java plugins are not loaded; martlet.remote.url turns tiered storage on"
        ),
    ])
    func isWarnedOf(_ setting: String, _ why: String) throws {
        let name = try #require(setting.split(separator: "=").first)
        #expect(
            try configuration(setting).warnings.map(\.description) == [
                "\(name) (server.properties:1): is not used: \(why)"
            ])
    }

    @Test(arguments: ["ssl.client.auth=requested", "listener.name.plaintext.ssl.client.auth=required"])
    func certificatesNeedAListenerWithTLS(_ setting: String) {
        #expect(refusals(setting).first?.contains("needs a listener with SSL") == true)
        #expect(refusals("\(setting)\nlistener.security.protocol.map=PLAINTEXT:SSL").isEmpty)
    }

    @Test func everyRowCoversAKey() {
        for safeguard in BrokerKeys.safeguards {
            #expect(BrokerKeys.all.contains { Safeguard.of($0.name)?.name == safeguard.name }, "\(safeguard.name)")
        }
    }
}
