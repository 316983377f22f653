import Testing

@testable import MartletKafkaConnections

struct BrokerAddressTests {
    @Test(arguments: [
        ("localhost:9092", "localhost", 9092), ("broker", "broker", 9092), ("[::1]:9", "::1", 9), ("::1", "::1", 9092),
        ("[fe80::1]", "fe80::1", 9092), ("10.0.0.1:65535", "10.0.0.1", 65535),
    ])
    func endpointsAreRead(text: String, host: String, port: UInt16) {
        #expect(BrokerAddress(text) == BrokerAddress(host: host, port: port))
    }

    @Test(arguments: ["", ":9092", "a:", "a:b", "a:0", "a:65536", "[::1", "[::1]9", "a b:1", "a,b", "http://a:1"])
    func whatIsNoEndpointIsRefused(text: String) {
        #expect(BrokerAddress(text) == nil)
    }

    @Test func listsOfEndpoints() {
        #expect((try? BootstrapList("a:1, b:2,a:1"))?.addresses.map(\.description) == ["a:1", "b:2"])
        #expect((try? BootstrapList("[::1]:5"))?.addresses.map(\.description) == ["[::1]:5"])
        #expect((try? BootstrapList(",")) == nil)
        #expect((try? BootstrapList("a:1,:2")) == nil)
    }
}
