import MartletBroker
import MartletBytes
import MartletConfiguration
import MartletFiles
import MartletKafkaProtocol
import MartletSimulatedDisk
import Testing

/// Valid requests get a response even if malformed bytes follow them on the connection.
@Suite struct FaultyFrameTests {
    private func start() throws -> BrokerServer {
        var input = ConfigurationInput()
        input.arguments = [
            .init(key: "listeners", value: "PLAINTEXT://127.0.0.1:0"), .init(key: "log.dirs", value: "/data"),
            .init(key: "auto.create.topics.enable", value: "false"),
        ]
        return try BrokerServer.start(BrokerConfiguration(input), fileSystem: SimulatedFileSystem())
    }

    enum Fault: CaseIterable {
        case tooLong, negative, tls, malformedHeader, unknownApi, oldVersion, undecodableBody, undecodableProduce
        case oldProduce, failedWithoutResponse

        func frame(_ client: WireClient) throws -> [UInt8] {
            let nothing: (inout ByteWriter) throws(EncodeError) -> Void = { _ in }
            return switch self {
            case .tooLong: [0x7F, 0xFF, 0xFF, 0xFF, 1, 2, 3]
            case .negative: [0xFF, 0xFF, 0xFF, 0xFE]
            case .tls: [0x16, 0x03, 0x01, 0x02, 0x00, 0x01]
            case .malformedHeader: [0, 0, 0, 3, 1, 2, 3]
            case .unknownApi: [0, 0, 0, 10, 0x7F, 0xFF, 0, 0, 0, 0, 0, 9, 0xFF, 0xFF]
            case .oldVersion: try client.frame(.fetch, version: 0, nothing)
            case .undecodableBody: try client.frame(.createTopics, version: 7, nothing)
            case .undecodableProduce: try client.frame(.produce, version: 7, nothing)
            case .oldProduce: try client.frame(.produce, version: 0, nothing)
            case .failedWithoutResponse: try client.produceFrame(WireClient.batch([1]), to: "nowhere", acks: 0)
            }
        }
    }

    /// Sends everything in one TCP segment, so that the malformed bytes are read while the produce requests wait for
    /// their sync.
    @Test(arguments: Fault.allCases)
    func requestsBeforeAFaultGetResponses(fault: Fault) throws {
        let server = try start()
        defer { server.stop() }
        let client = try WireClient(port: try #require(server.endpoints.first).port)
        try client.createTopic("t")
        let batch = WireClient.batch([1])
        let produces = try client.produceFrame(batch, to: "t") + client.produceFrame(batch, to: "t")
        try client.write(produces + fault.frame(client) + client.produceFrame(batch, to: "t"))
        for offset in 0..<Int64(2) {
            let response = try client.receiveProduced()
            #expect(response.error == .none)
            #expect(response.baseOffset == offset)
        }
        #expect(client.receiveEnd())
        let other = try WireClient(port: try #require(server.endpoints.first).port)
        #expect(try other.fetch("t", from: 0).highWatermark == 2, "nothing after malformed bytes is served")
    }

    /// A fetch is waiting for records when the malformed bytes are read.
    @Test func aWaitingFetchGetsAResponseBeforeAFault() throws {
        let server = try start()
        defer { server.stop() }
        let port = try #require(server.endpoints.first).port
        let client = try WireClient(port: port)
        try client.createTopic("t")
        try client.write(client.fetchFrame("t", from: 0, maximumWait: 10_000) + Fault.tls.frame(client))
        #expect(try WireClient(port: port).produce([1], to: "t").error == .none)
        let fetched = try client.receiveFetched()
        #expect(fetched.error == .none)
        #expect(fetched.highWatermark == 1)
        #expect(client.receiveEnd())
    }
}
