import Glibc
import MartletRuntime
import Testing

@Suite struct ListenerTests {
    @Test func servesIPv6() throws {
        let address = try #require(SocketAddress("::1", port: 0))
        let peers = Reports<String>()
        let server = try TestServer(address: address) { connection in
            peers.report("\(connection.peer.hostText) \(connection.local)")
            return EchoHandler(connection)
        }
        defer { server.stop() }
        let client = try TestClient(port: server.port, ipv6: true)
        try client.send(frame([6]))
        #expect(try client.receiveFrame() == [6])
        #expect(peers.next() == "::1 [::1]:\(server.port)")
        #expect(throws: TestClient.Failure.self) { try TestClient(port: server.port) }
    }

    @Test func allAddressesOfAHostShareOnePort() throws {
        try EventLoop.run { eventLoop in
            defer { eventLoop.stop() }
            do {
                let addresses = try ["127.0.0.1", "::1", "203.0.113.9"].map { try #require(SocketAddress($0, port: 0)) }
                let outcome = try eventLoop.listen(onAll: addresses) { (address) throws(SystemError) in
                    try eventLoop.listen(on: address) { EchoHandler($0) }
                }
                #expect(outcome.listeners.count == 2)
                #expect(Set(outcome.listeners.map(\.localPort)).count == 1)
                #expect(outcome.failures.map(\.code) == [EADDRNOTAVAIL])
                let taken = outcome.listeners[0].localPort
                #expect(throws: SystemError("listen on 127.0.0.1:\(taken)", code: EADDRINUSE)) {
                    try eventLoop.listen(onAll: [.loopback(port: taken)]) { (address) throws(SystemError) in
                        try eventLoop.listen(on: address) { EchoHandler($0) }
                    }
                }
            } catch {
                Issue.record("\(error)")
            }
        }
    }

    /// Two brokers would be behind one port, one for each family.
    @Test(arguments: [["0.0.0.0", "::"], ["::", "0.0.0.0"], ["127.0.0.1", "::1"]])
    func aPortThatIsTakenOnOneAddressIsTakenOnAll(hosts: [String]) throws {
        func addresses(_ port: UInt16) throws -> [SocketAddress] {
            try hosts.map { try #require(SocketAddress($0, port: port)) }
        }
        let reservation = try PortReservation()
        defer { reservation.release() }
        let port = reservation.port
        let other = try ListeningSocket.listen(onAll: [try addresses(port)[0]]).sockets[0]
        #expect(throws: SystemError("listen on \(other.localAddress)", code: EADDRINUSE)) {
            try ListeningSocket.listen(onAll: addresses(port))
        }
        other.close()
        let sockets = try ListeningSocket.listen(onAll: addresses(port)).sockets
        #expect(sockets.count == 2)
        for socket in sockets { socket.close() }
    }

    @Test func aRefusedConnectionIsClosed() throws {
        let server = try TestServer { _ in nil }
        defer { server.stop() }
        let client = try TestClient(port: server.port)
        #expect(client.receiveEnd())
        #expect(try server.await { $0.connectionsClosed == 1 })
    }

    @Test func tenThousandConnectionsComeAndGo() throws {
        let server = try TestServer { EchoHandler($0) }
        defer { server.stop() }
        for number in 0..<10_000 {
            let client = try TestClient(port: server.port)
            guard number % 100 == 0 else {
                // A reset, so that the client's port is free again at once.
                client.reset()
                continue
            }
            try client.send(frame([1]))
            #expect(try client.receiveFrame() == [1])
            client.reset()
        }
        #expect(try server.await { $0.connectionsClosed == 10_000 })
        #expect(try server.call { $0.connectionCount } == 0)
        #expect(try server.call { $0.options.memory.used } == 0)
    }

    @Test func connectionsAreHandedToAnotherShard() throws {
        let adopted = Reports<Int>()
        let ready = try Rendezvous<Mailbox<ConnectionHandoff>>()
        let worker = try EventLoop.start(name: "worker") { eventLoop in
            ready.put(
                eventLoop.makeMailbox { handoff in
                    do {
                        try eventLoop.adopt(handoff) { connection in
                            adopted.report(connection.eventLoop === eventLoop ? 1 : 0)
                            return EchoHandler(connection)
                        }
                        try eventLoop.adopt(handoff) { _ in
                            adopted.report(-1)
                            return nil
                        }
                    } catch {
                        Issue.record("\(error)")
                    }
                })
        }
        let mailbox = ready.wait()
        let port = try Rendezvous<UInt16>()
        let acceptor = try EventLoop.start(name: "acceptor") { eventLoop in
            do {
                port.put(try eventLoop.listen(on: .loopback(port: 0), handoff: { mailbox.post($0) }).localPort)
            } catch {
                Issue.record("\(error)")
            }
        }
        let client = try TestClient(port: port.wait())
        try client.send(frame([8]))
        #expect(try client.receiveFrame() == [8])
        #expect(adopted.next() == 1)
        worker.stop()
        worker.join()
        #expect(client.receiveEnd())
        // Nobody can adopt it any more: it is closed.
        let late = try TestClient(port: port.wait())
        #expect(late.receiveEnd())
        acceptor.stop()
        acceptor.join()
    }
}

@Suite struct ConnectingTests {
    @Test func aRequestGetsAResponse() throws {
        let server = try TestServer { EchoHandler($0) }
        defer { server.stop() }
        var responses: [[UInt8]] = []
        try EventLoop.run { eventLoop in
            eventLoop.connect(to: .loopback(port: server.port)) { result in
                guard case .success(let connection) = result else {
                    eventLoop.stop()
                    return nil
                }
                let handler = ScriptedHandler(connection)
                handler.onFrame = { frame in
                    responses.append([UInt8](frame))
                    if responses.count == 2 { connection.close() }
                    return .consumed
                }
                handler.onClosed = { reason in
                    #expect(reason == .closedHere)
                    eventLoop.stop()
                }
                connection.respond([1, 2])
                connection.respond([3])
                return handler
            }
        }
        #expect(responses == [[1, 2], [3]])
    }

    @Test func refusalIsTold() throws {
        let server = try TestServer { EchoHandler($0) }
        server.stop()
        var failure: SystemError?
        try EventLoop.run { eventLoop in
            eventLoop.connect(to: .loopback(port: server.port)) { result in
                if case .failure(let error) = result { failure = error }
                eventLoop.stop()
                return nil
            }
        }
        #expect(failure == SystemError("connect to 127.0.0.1:\(server.port)", code: ECONNREFUSED))
    }

    /// A listener whose queue is full leaves those who connect without a response.
    @Test func timeoutAndCancellation() throws {
        let listener = socket(AF_INET, Int32(SOCK_STREAM.rawValue), 0)
        defer { close(listener) }
        var address = sockaddr_in()
        address.sin_family = sa_family_t(AF_INET)
        address.sin_addr.s_addr = UInt32(0x7F00_0001).bigEndian
        var length = socklen_t(MemoryLayout<sockaddr_in>.size)
        withUnsafeMutablePointer(to: &address) {
            $0.withMemoryRebound(to: sockaddr.self, capacity: 1) {
                #expect(
                    bind(listener, $0, length) == 0 && listen(listener, 0) == 0
                        && getsockname(listener, $0, &length) == 0)
            }
        }
        let port = UInt16(bigEndian: address.sin_port)
        let first = try TestClient(port: port)
        var codes: [Int32] = []
        try EventLoop.run { eventLoop in
            func attempt() -> ConnectionAttempt {
                eventLoop.connect(to: .loopback(port: port), timeout: .milliseconds(50)) { result in
                    if case .failure(let error) = result { codes.append(error.code) }
                    eventLoop.stop()
                    return nil
                }
            }
            let cancelled = (0..<4).map { _ in attempt() }
            for one in cancelled { one.cancel() }
            _ = attempt()
        }
        #expect(codes == [ETIMEDOUT])
        withExtendedLifetime(first) {}
    }
}
