import MartletBytes
import MartletRuntime
import Testing

@Suite struct DetachTests {
    @Test(arguments: [1, 5, 100_000])
    func framesGoOnInOrderOnTheOtherEventLoop(size: Int) throws {
        let servers = try MovingServers(options: ConnectionOptions())
        defer { servers.stop() }
        let client = try TestClient(port: servers.first.port)
        let sender = try Background {
            for number in 0..<30 { try client.send(frame(pattern(size, seed: number))) }
        }
        for number in 0..<30 { #expect(try client.receiveFrame() == pattern(size, seed: number)) }
        try sender.finish()
        #expect(servers.closings.next() == .detached)
        #expect(try servers.first.call { $0.connectionCount } == 0)
        #expect(try servers.first.await { $0.connectionsOpened == 1 && $0.connectionsClosed == 0 })
        client.finishSending()
        #expect(servers.closings.next() == .closedByPeer)
        #expect(try servers.second.await { $0.connectionsOpened == 0 && $0.connectionsClosed == 1 })
        #expect(try servers.first.call { $0.options.memory.used } == 0)
        #expect(try servers.second.call { $0.options.memory.used } == 0)
    }

    /// The layer has read more than it has passed on, and a new one would want another greeting.
    @Test func theSecureLayerMovesWithItsInput() throws {
        var options = ConnectionOptions()
        options.secureTransport = { MaskingTransport($0) }
        let servers = try MovingServers(options: options)
        defer { servers.stop() }
        let client = try TestClient(port: servers.first.port)
        let masked = (0..<10).flatMap { frame(pattern(300, seed: $0)) }.map { $0 ^ MaskingTransport.mask }
        try client.send([MaskingTransport.greeting] + masked)
        #expect(try client.receive(masked.count) == masked)
    }

    @Test func aConnectionWithPendingOutputStays() throws {
        let hasMoved = Reports<Bool>()
        let server = try TestServer { connection in
            connection.respond([7])
            hasMoved.report(connection.detach() != nil)
            return EchoHandler(connection)
        }
        defer { server.stop() }
        let client = try TestClient(port: server.port)
        #expect(hasMoved.next() == false)
        #expect(try client.receiveFrame() == [7])
    }

    @Test func aGateEndsAConnectionThatIsOnItsWay() throws {
        let gate = ConnectionGate()
        let handoffs = Reports<ConnectionHandoff?>()
        let server = try TestServer { connection in
            _ = gate.admit(connection)
            connection.eventLoop.perform { handoffs.report(connection.detach()) }
            return EchoHandler(connection)
        }
        defer { server.stop() }
        let client = try TestClient(port: server.port)
        let handoff = try #require(handoffs.next() ?? nil)
        gate.close()
        #expect(client.receiveEnd())
        withExtendedLifetime(handoff) {}
    }
}

/// Two event loops. The first holds a connection's first frame, and then gives the connection to the second, which echoes.
private struct MovingServers {
    let first: TestServer
    let second: TestServer
    let closings = Reports<CloseReason>()

    init(options: ConnectionOptions) throws {
        second = try TestServer { _ in nil }
        first = try TestServer(options: options) { [closings, remote = second.remote] connection in
            let handler = ScriptedHandler(connection)
            handler.onClosed = { closings.report($0) }
            handler.onFrame = { _ in
                connection.eventLoop.perform {
                    guard let handoff = connection.detach() else { return }
                    remote.post { loop in
                        try? loop.adopt(handoff, options: options) { EchoHandler($0, closings: closings) }
                    }
                }
                return .hold
            }
            return handler
        }
    }

    func stop() {
        first.stop()
        second.stop()
    }
}
