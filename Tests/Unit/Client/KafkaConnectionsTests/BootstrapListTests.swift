import MartletKafkaConnections
import Testing

struct BootstrapListTests {
    @Test func aProtocolMayPrecedeAnAddress() throws {
        let list = try BootstrapList("PLAINTEXT://a:1 , plaintext://[::1]:2,a:1", security: .plaintext)
        #expect(list.description == "a:1,[::1]:2")
    }

    @Test(arguments: ["PLAINTEXT://", "://a:1", "https://a:1", "kafka+ssl://a:1", "SSL://a:1,PLAINTEXT://b:1"])
    func refuses(text: String) {
        #expect(throws: BootstrapList.Invalid.self) { try BootstrapList(text) }
    }

    @Test(arguments: ["SSL", "SASL_PLAINTEXT", "SASL_SSL"], ["PLAINTEXT", "SSL", "SASL_PLAINTEXT", "SASL_SSL"])
    func theSettingsNeedTheSecurityThatAnAddressNames(named: String, configured: String) throws {
        let security = try LinkSecurity(clientProperties: [
            "security.protocol": configured, "sasl.mechanism": "PLAIN", "sasl.username": "u", "sasl.password": "p",
        ])
        // A profile stores the description.
        let stored = try BootstrapList("a:1,\(named)://b:1").description
        let isAccepted = (try? BootstrapList(stored, security: security)) != nil
        #expect(isAccepted == (configured == named || configured == "SASL_SSL"))
    }
}
