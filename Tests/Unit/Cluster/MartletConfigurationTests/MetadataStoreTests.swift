import MartletConfiguration
import Testing

/// The settings for the etcd of a cluster.
@Suite struct MetadataStoreTests {
    private func configuration(_ settings: [String: String]) throws -> BrokerConfiguration {
        var input = ConfigurationInput()
        input.arguments = settings.map { .init(key: "martlet.metadata.store\($0.key)", value: $0.value) }
        return try BrokerConfiguration(input)
    }

    private func store(_ settings: [String: String]) throws -> BrokerConfiguration.MetadataStore? {
        try configuration(settings).metadataStore
    }

    @Test func aBrokerIsAloneWithoutAStore() throws {
        #expect(try store([:]) == nil)
        #expect(try store(["": ""]) == nil)
        let found = try store(["": "etcd://a:1/x", ".user": "u", ".password.file": "p", ".compact": "false"])
        #expect(found?.address == "etcd://a:1/x" && found?.user == "u" && found?.passwordFile == "p")
        #expect(found?.compactsHistory == false)
    }

    @Test func aBrokerThatIsAloneKeepsItsLoginForTheStoreThatItGrowsTo() throws {
        let alone = try configuration([".user": "u", ".password.file": "p", ".ca.file": "c"])
        #expect(alone.metadataStore == nil)
        let found = try alone.metadataStore(at: "etcds://a/x")
        #expect(found.user == "u" && found.passwordFile == "p" && found.authoritiesFile == "c")
        #expect(throws: ConfigurationProblems.self) { try alone.metadataStore(at: "etcd://a/x") }
    }

    @Test(arguments: [
        ([".user": "u"], "needs martlet.metadata.store.password.file"),
        (["": "etcd://a/x", ".user": "u"], "needs martlet.metadata.store.password.file"),
        (["": "etcd://a/x", ".password.file": "p"], "needs martlet.metadata.store.user"),
        (["": "etcd://a/x", ".ca.file": "p"], "needs an address with etcds://"),
        (["": "etcds://a/x", ".key.file": "p"], "needs martlet.metadata.store.certificate.file"),
    ])
    func whatDoesNotFitIsRefused(settings: [String: String], reason: String) {
        let problems = #expect(throws: ConfigurationProblems.self) { try store(settings) }
        #expect(problems?.description.contains(reason) == true, "\(String(describing: problems))")
    }

    @Test func brokersConnectToAListenerThatExists() throws {
        var input = ConfigurationInput()
        input.arguments = [
            .init(key: "listeners", value: "A://:1,B://:2"),
            .init(key: "listener.security.protocol.map", value: "A:PLAINTEXT,B:PLAINTEXT"),
        ]
        #expect(try BrokerConfiguration(input).interBrokerListener == "A")
        input.arguments.append(.init(key: "inter.broker.listener.name", value: "B"))
        #expect(try BrokerConfiguration(input).interBrokerListener == "B")
        input.arguments.append(.init(key: "inter.broker.listener.name", value: "C"))
        #expect(throws: ConfigurationProblems.self) { try BrokerConfiguration(input) }
    }
}
