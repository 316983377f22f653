import MartletRuntime
import Testing

@Suite struct ConnectionGateTests {
    private let gate = ConnectionGate()

    /// A server whose connections pass the gate, on a second listener.
    private func startServer() throws -> (server: TestServer, port: UInt16) {
        let server = try TestServer { EchoHandler($0) }
        let port = try server.call { [gate] loop -> UInt16? in
            let listener = try? loop.listen(on: .loopback(port: 0)) { handoff in
                let isAdmitted = gate.admit(handoff)
                if isAdmitted { try? loop.adopt(handoff) { EchoHandler($0) } }
            }
            if let listener { gate.add(listener) }
            return listener?.localPort
        }
        return (server, try #require(port))
    }

    private func connect(port: UInt16) throws -> TestClient {
        let client = try TestClient(port: port)
        try expectEcho(from: client)
        return client
    }

    private func expectEcho(from client: TestClient) throws {
        try client.send(frame([1]))
        #expect(try client.receiveFrame() == [1])
    }

    @Test func connectionsEndWhileTheirEventLoopHangs() throws {
        let (server, port) = try startServer()
        defer { server.stop() }
        let old = try connect(port: port)
        let hangs = try Rendezvous<Bool>()
        let release = try Rendezvous<Bool>()
        defer { release.put(true) }
        _ = try server.call { loop in
            loop.perform {
                hangs.put(true)
                _ = release.wait()
            }
            return true
        }
        _ = hangs.wait()
        gate.close()
        #expect(old.receiveEnd())
        let new = try TestClient(port: port)
        gate.refuseWaiting()
        #expect(new.receiveEnd())
        release.put(true)
        gate.reopen()
        _ = try connect(port: port)
    }

    @Test func aGateStaysClosedUntilEachClosureIsTakenBack() throws {
        let (server, port) = try startServer()
        defer { server.stop() }
        gate.close()
        gate.close()
        gate.reopen()
        #expect(try TestClient(port: port).receiveEnd())
        gate.reopen()
        _ = try connect(port: port)
    }

    @Test func aDescriptorThatIsUsedAgainIsLeftAlone() throws {
        let (server, port) = try startServer()
        defer { server.stop() }
        for _ in 0..<20 { _ = try connect(port: port) }
        #expect(try server.await { $0.connectionsClosed == 20 })
        let others = try (0..<20).map { _ in try connect(port: server.port) }
        gate.close()
        for client in others { try expectEcho(from: client) }
    }
}
