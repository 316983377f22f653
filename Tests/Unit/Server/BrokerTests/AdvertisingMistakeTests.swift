import MartletRuntime
import Testing

@testable import MartletBrokerCore

struct AdvertisingMistakeTests {
    @Test(
        arguments: [
            ("localhost", "172.18.0.3", .loopback), ("127.0.0.1", "192.168.7.20", .loopback),
            ("kafka", "172.18.0.1", .containerAddress),
            ("localhost", "172.18.0.1", nil), ("localhost", "172.18.0.2", nil), ("kafka", "172.18.0.11", nil),
            ("kafka", "127.0.0.1", nil),
            ("kafka.example.org", "172.18.0.1", nil),
        ] as [(String, String, AdvertisingMistake?)])
    func anAddressIsJudgedByWhereTheClientIs(host: String, client: String, expected: AdvertisingMistake?) throws {
        let (peer, local) = try (
            #require(SocketAddress(client, port: 50_000)), #require(SocketAddress("172.18.0.2", port: 9092))
        )
        #expect(AdvertisingMistake(advertising: host, to: peer, at: local) == expected)
    }
}
