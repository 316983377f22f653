import MartletRuntime
import Synchronization
import Testing

@testable import MartletHTTPServer

struct HeldMemoryTests {
    private let start = MonotonicTime(nanoseconds: 0)

    @Test func onlyStalledConnectionsAreClosedAndOnlyAsManyAsNeeded() {
        var memory = HeldMemory<String>(limit: 10_000, stallTimeout: .seconds(3))
        for (name, bytes) in [("reading", 3_200), ("served", 3_200), ("dripping", 3_200), ("small", 100)] {
            memory.add(bytes, for: name, now: start)
        }
        memory.stopWatching("served")
        memory.recordProgress(101, of: "reading", now: start + .seconds(2))
        memory.recordProgress(100, of: "dripping", now: start + .seconds(2))
        #expect(memory.removeStalled(for: "new", now: start + .seconds(4)) == [])

        memory.add(1_000, for: "new", now: start)
        #expect(memory.removeStalled(for: "new", now: start + .seconds(2)) == [])
        #expect(memory.removeStalled(for: "new", now: start + .seconds(4)) == ["dripping"])
        #expect(!memory.isExceeded)
    }

    @Test func aClientThatDoesNotReadLosesItsMemoryToAnother() throws {
        var limits = HTTPLimits()
        limits.unsentBytes = 1 << 20
        limits.stallTimeout = .zero
        let content = (0..<100_000).map { UInt8(truncatingIfNeeded: $0 / 7) }
        var routes = HTTPRoutes()
        routes.add(.get, "/large") { _, responder in responder.respond(HTTPResponse(body: .bytes(content))) }
        routes.add(.get, "/huge") { _, responder in
            responder.respond(HTTPResponse(body: .bytes([UInt8](repeating: 0, count: 64 << 20))))
        }
        let refusals = HTTPRefusals()
        let server = try HTTPServer.start(
            on: [HostPort(host: "127.0.0.1", port: 0)], routes: routes, limits: limits, refusals: refusals)
        defer { server.stop() }
        let port = try #require(server.endpoints.first?.port)

        let deaf = try TestSocket(port: port)
        try deaf.send("GET /huge HTTP/1.1\r\nHost: x\r\n\r\n")
        #expect(try deaf.response(toHead: true).status == 200)
        let other = try TestSocket(port: port)
        try other.send("GET /large HTTP/1.1\r\nHost: x\r\n\r\n")
        #expect(try other.response().body == content)
        #expect(refusals.take() == [HTTPRefusals.Client(host: "127.0.0.1", limit: .memory): 1])
        withExtendedLifetime(deaf) {}
    }

    @Test func aResponseCountsBeforeItIsBuilt() throws {
        var limits = HTTPLimits()
        limits.unsentBytes = 1 << 20
        let builtCount = Atomic(0)
        let waiting = Mutex<HTTPResponder?>(nil)
        let hasReserved = try Rendezvous<Bool>()
        var routes = HTTPRoutes()
        routes.add(.get, "/list") { _, responder in
            guard responder.reserveUsualMemoryOrRefuse() else { return }
            builtCount.add(1, ordering: .relaxed)
            responder.respond(HTTPResponse(body: .bytes([UInt8](repeating: 0, count: 100_000))))
        }
        routes.add(.get, "/slow") { _, responder in
            waiting.withLock { $0 = responder }
            hasReserved.put(responder.reserveMemory(bytes: 2 << 20))
        }
        let server = try HTTPServer.start(on: [HostPort(host: "127.0.0.1", port: 0)], routes: routes, limits: limits)
        defer { server.stop() }
        let port = try #require(server.endpoints.first?.port)
        let client = try TestSocket(port: port)
        func statusOfList() throws -> Int {
            try client.send("GET /list HTTP/1.1\r\nHost: x\r\n\r\n")
            return try client.response().status
        }

        #expect(try statusOfList() == 200)
        let slow = try TestSocket(port: port)
        try slow.send("GET /slow HTTP/1.1\r\nHost: x\r\n\r\n")
        #expect(hasReserved.wait(within: .seconds(60)) == true)
        #expect(try statusOfList() == 503)
        #expect(builtCount.load(ordering: .relaxed) == 1)

        waiting.withLock { _ = $0?.respond(.text("done")) }
        #expect(try slow.response().status == 200)
        #expect(try statusOfList() == 200)
    }

    @Test func aRefusedConnectionIsCountedWithItsAddress() throws {
        var limits = HTTPLimits()
        limits.connections = 1
        var routes = HTTPRoutes()
        routes.add(.get, "/stream") { _, responder in
            let stream = HTTPBodyStream()
            stream.write([1])
            responder.respond(HTTPResponse(body: .stream(stream)))
        }
        let refusals = HTTPRefusals()
        let server = try HTTPServer.start(
            on: [HostPort(host: "127.0.0.1", port: 0)], routes: routes, limits: limits, refusals: refusals)
        defer { server.stop(within: .milliseconds(1)) }
        let port = try #require(server.endpoints.first?.port)

        let busy = try TestSocket(port: port)
        try busy.send("GET /stream HTTP/1.1\r\nHost: x\r\n\r\n")
        #expect(try busy.response(toHead: true).status == 200)
        #expect(try TestSocket(port: port).isClosedByServer())
        #expect(refusals.take() == [HTTPRefusals.Client(host: "127.0.0.1", limit: .connections): 1])
        withExtendedLifetime(busy) {}
    }
}
