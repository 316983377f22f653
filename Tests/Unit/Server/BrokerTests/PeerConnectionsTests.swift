import MartletBytes
import MartletKafkaConnections
import MartletKafkaProtocol
import MartletMetadata
import MartletRuntime
import MartletScriptedLinks
import Testing

@testable import MartletBrokerCore

/// Broker 2 accepts connections and never responds, so only the closing of its connection ends a request early.
@Suite final class PeerConnectionsTests {
    private final class SilentBroker: ScriptedBroker {
        let isUp = true
        var links: [ScriptedLink] = []

        func receive(_: [UInt8], _: ScriptedLink) {}
    }

    enum Change: CaseIterable {
        case fenced, restarted, moved, removed
    }

    private let loop: ScriptedLoop
    private let broker = SilentBroker()
    private let connections: PeerConnections
    private var failures: [RequestError.Code] = []

    init() {
        let loop = ScriptedLoop()
        self.loop = loop
        connections = PeerConnections(
            clientID: "test", cluster: ClusterIdentity(), listeners: InterBrokerListeners(chosen: "BROKERS", own: []),
            connectionsPerBroker: 2,
            makeLoop: { loop })
        loop.brokers[BrokerAddress(host: "old", port: 2)] = broker
    }

    private func image(host: String = "old", epoch: BrokerEpoch = 70, isFenced: Bool = false) throws -> ClusterImage {
        try ReplicaFetcherManagerTests.image(at: [BrokerAddress(host: host, port: 2)], epoch: epoch, isFenced: isFenced)
    }

    private func image(after change: Change) throws -> ClusterImage {
        switch change {
        case .fenced: try image(isFenced: true)
        case .restarted: try image(epoch: 71)
        case .moved: try image(host: "new")
        case .removed: .empty
        }
    }

    private func sendRequest(by image: ClusterImage) throws {
        let connection = try #require(connections.connection(to: image.brokers[2]))
        connection.send(ApiVersionsRequest(), deadline: loop.now + .seconds(60)) { [self] result in
            if case .failure(let error) = result { failures.append(error.code) }
        }
        loop.run(limit: .seconds(1))
    }

    @Test(arguments: Change.allCases)
    func theEndOfARegistrationClosesItsConnections(change: Change) throws {
        for _ in 0..<2 { try sendRequest(by: image()) }
        #expect(broker.links.count == 2)
        let changed = try image(after: change)
        connections.update(changed)
        #expect(failures == [.closed, .closed])
        #expect(broker.links.isEmpty)
        let nextHosts: [Change: String] = [.restarted: "old", .moved: "new"]
        #expect(connections.connection(to: changed.brokers[2])?.endpoint.host == nextHosts[change])
    }

    @Test func theSameAndAnOlderRegistrationCloseNothing() throws {
        try sendRequest(by: image())
        connections.update(try image())
        connections.update(try image(epoch: 69, isFenced: true))
        #expect(failures.isEmpty)
        #expect(broker.links.count == 1)
    }

    @Test func aRequestToANewRegistrationClosesTheOldConnection() throws {
        try sendRequest(by: image())
        try sendRequest(by: image(epoch: 71))
        #expect(failures == [.closed])
        #expect(broker.links.count == 1)
    }

    @Test func connectionsAreReusedAndLimited() throws {
        let peer = try image().brokers[2]
        let idle = connections.connection(to: peer)
        #expect(connections.connection(to: peer) === idle)
        for _ in 0..<5 { try sendRequest(by: image()) }
        #expect(broker.links.count == 2)
    }

    @Test func nothingIsOpenAfterTheEnd() throws {
        let current = try image()
        try sendRequest(by: current)
        connections.end()
        #expect(failures == [.closed])
        #expect(connections.connection(to: current.brokers[2]) == nil)
    }
}
