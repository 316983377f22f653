import MartletBytes
import MartletKafkaMessages
import MartletKafkaProtocol
import MartletLogging
import MartletRuntime
import MartletTestSupport
import Testing

@testable import MartletBroker
@testable import MartletBrokerCore

@Suite struct UnservedClientsTests {
    private let lines = Lines()

    private func clients() -> UnsupportedClientLogger {
        UnsupportedClientLogger(Logger(label: "broker", system: LogSystem(sink: lines)))
    }

    private func client(_ feature: UnsupportedFeature, host: String = "10.0.0.7", id: String = "app")
        -> UnsupportedClientLogger.Client
    {
        UnsupportedClientLogger.Client(feature: feature, host: host, id: id, software: "librdkafka 2.3.0")
    }

    @Test func aClientThatTriesAgainIsOneLineInTenMinutes() {
        var clients = clients()
        for second in 0..<600 {
            clients.warn(of: client(.sasl), at: MonotonicTime(milliseconds: Int64(second) * 1_000))
        }
        #expect(
            lines.all == [
                "WARNING broker: a client wants to authenticate with SASL on a listener without it address=10.0.0.7 "
                    + "client=app software=\"librdkafka 2.3.0\" "
                    + "advice=\"set security.protocol=PLAINTEXT at the client\""
            ])
        clients.warn(of: client(.sasl, id: "other"), at: 601_000)
        clients.warn(of: client(.tls), at: 601_000)
        clients.warn(of: client(.sasl), at: 603_000)
        #expect(lines.all.count == 4)
    }

    @Test func aCrowdIsOneLineASecondAndTheirNumber() {
        var clients = clients()
        for number in 0..<3 * UnsupportedClientLogger.capacity {
            clients.warn(of: client(.tls, id: "\(number)"), at: 0)
        }
        clients.logOmittedCount(at: 1_000)
        #expect(lines.all.count == 2)
        #expect(
            lines.all.last?.hasSuffix("further lines omitted count=\(3 * UnsupportedClientLogger.capacity - 1)") == true
        )
    }

    @Test(arguments: [
        ([0x16, 0x03, 0x01, 0x02], UnsupportedFeature.tls), (Array("GET ".utf8), .http), (Array("POST".utf8), .http),
        ([0x7F, 0xFF, 0xFF, 0xFF], .longRequest(.max)),
        ([0xFF, 0xFF, 0xFF, 0xFF], .unreadable("a request of -1 bytes")),
    ])
    func theFirstBytesTellWhatAClientSpeaks(bytes: [UInt8], feature: UnsupportedFeature) {
        let length = Int32(bigEndian: bytes.withUnsafeBytes { $0.loadUnaligned(as: Int32.self) })
        #expect(UnsupportedFeature(frameLength: length) == feature)
    }
}

extension BrokerLogTests {
    /// Returns the warnings that contain these words. Waits for the first one for up to a minute, because another shard
    /// may have to ask the first shard to log it.
    private func warnings(_ words: String) -> [String] {
        let end = MonotonicTime.current() + .seconds(60)
        while true {
            let found = lines.all.filter { $0.hasPrefix("WARNING broker: ") && $0.contains(words) }
            if !found.isEmpty || MonotonicTime.current() >= end { return found }
        }
    }

    /// The log has each client's own client ID, if the client sent one.
    @Test func clientsThatAskInVainAreToldWithWhatToDo() throws {
        let directory = try TemporaryDirectory()
        let server = try start(directory.path)
        defer { server.stop() }
        let port = try #require(server.endpoints.first).port

        let sasl = try WireClient(port: port, clientID: "vain-sasl")
        var versions = ApiVersionsRequest()
        (versions.clientSoftwareName, versions.clientSoftwareVersion) = ("vain-library", "1.2")
        _ = try sasl.call(versions, version: 3)
        #expect(try sasl.call(SaslHandshakeRequest(), version: 1).errorCode == .illegalSaslState)
        #expect(try sasl.call(SaslAuthenticateRequest(), version: 2).errorCode == .illegalSaslState)
        #expect(try sasl.call(ApiVersionsRequest(), version: 0).errorCode == .none, "the connection continues")

        let old = try WireClient(port: port, clientID: "vain-old")
        try old.send(.fetch, version: 1) { _ in }
        #expect(old.receiveEnd())
        let unserved = try WireClient(port: port, clientID: "vain-api")
        try unserved.send(.readShareGroupState, version: 0) { _ in }
        #expect(unserved.receiveEnd())
        for greeting in [[0x16, 0x03, 0x01, 0x02, 0x00, 0x01], Array("GET / HTTP/1.1\r\n\r\n".utf8)] {
            let foreign = try WireClient(port: port)
            try foreign.write(greeting)
            #expect(foreign.receiveEnd())
        }

        #expect(
            warnings("vain-sasl") == [
                "WARNING broker: a client wants to authenticate with SASL on a listener without it address=127.0.0.1 "
                    + "client=vain-sasl software=\"vain-library 1.2\" "
                    + "advice=\"set security.protocol=PLAINTEXT at the client\""
            ])
        #expect(
            warnings("vain-old") == [
                "WARNING broker: a client uses a version of an API that is too old address=127.0.0.1 client=vain-old "
                    + "api=Fetch version=1 served=\"4 to 18\" advice=\"update the client; Kafka 4 refuses it too\""
            ])
        #expect(warnings("vain-api").count == 1 && warnings("api=ReadShareGroupState").count == 1)
        #expect(warnings("a client speaks TLS to a listener that is plaintext address=127.0.0.1 advice=").count == 1)
        #expect(warnings("a client speaks HTTP to a listener of Kafka's protocol address=127.0.0.1 advice=").count == 1)
    }
}
