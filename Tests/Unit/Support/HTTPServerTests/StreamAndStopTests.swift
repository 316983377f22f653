import MartletRuntime
import Synchronization
import Testing

@testable import MartletHTTPServer

/// Bodies that are written while they are sent, and stopping a server.
struct StreamAndStopTests {
    private func serve(_ fill: (inout HTTPRoutes) -> Void) throws -> (server: HTTPServer, port: UInt16) {
        var routes = HTTPRoutes()
        fill(&routes)
        let server = try HTTPServer.start(on: [HostPort(host: "127.0.0.1", port: 0)], routes: routes)
        return (server, try #require(server.endpoints.first?.port))
    }

    private static let request = "GET /stream HTTP/1.1\r\nHost: x\r\n\r\n"

    @Test func streamIsSentAsItIsWritten() throws {
        let stream = HTTPBodyStream()
        let (server, port) = try serve { routes in
            routes.add(.get, "/stream") { _, responder in
                responder.respond(HTTPResponse(.ok, contentType: "text/event-stream", .stream(stream)))
            }
        }
        defer { server.stop() }
        let client = try TestSocket(port: port)
        try client.send(Self.request)
        let head = try client.response(toHead: true)
        #expect(head.headers["transfer-encoding"] == "chunked")
        for part in ["one", "two", "three"] {
            #expect(stream.write(part.utf8) == .accepted)
            #expect(try client.chunk() == Array(part.utf8))
        }
        stream.finish()
        #expect(try client.chunk() == [])
        #expect(stream.write("late".utf8) == .closed)
    }

    @Test func streamHoldsBackItsWriter() throws {
        let size = 1 << 20
        let feeder = Feeder(HTTPBodyStream(capacity: 64 << 10), size: size)
        let (server, port) = try serve { routes in
            routes.add(.get, "/stream") { _, responder in
                responder.respond(HTTPResponse(.ok, contentType: "text/plain", .stream(feeder.stream)))
                feeder.feed()
            }
        }
        defer { server.stop() }
        let client = try TestSocket(port: port)
        try client.send(Self.request)
        let response = try client.response()
        #expect(response.body.count == size)
        #expect(feeder.pauses.withLock { $0 } > 0)
        #expect(response.body.enumerated().allSatisfy { $0.element == UInt8(truncatingIfNeeded: $0.offset >> 10) })
    }

    @Test func writerHearsThatTheClientIsGone() throws {
        let stream = HTTPBodyStream(capacity: 1 << 10)
        let (server, port) = try serve { routes in
            routes.add(.get, "/stream") { _, responder in
                responder.respond(HTTPResponse(.ok, contentType: "text/plain", .stream(stream)))
            }
        }
        defer { server.stop() }
        do {
            let client = try TestSocket(port: port)
            try client.send(Self.request)
            _ = try client.response(toHead: true)
        }
        while true {
            let outcome = stream.write(repeatElement(0, count: 1_024))
            if outcome == .closed { break }
            guard outcome == .full else { continue }
            let drained = try Rendezvous<Bool>()
            stream.whenDrained { drained.put(true) }
            _ = drained.wait()
        }
    }

    @Test func stopRespondsToWaitingRequestsAndEndsStreams() throws {
        let held = Mutex<[HTTPResponder]>([])
        let stream = HTTPBodyStream()
        let arrived = try Rendezvous<Bool>()
        let (server, port) = try serve { routes in
            routes.add(.get, "/stream") { _, responder in
                responder.respond(HTTPResponse(.ok, contentType: "text/plain", .stream(stream)))
            }
            routes.add(.get, "/never") { _, responder in
                held.withLock { $0.append(responder) }
                arrived.put(true)
            }
        }
        let streaming = try TestSocket(port: port)
        try streaming.send(Self.request)
        _ = try streaming.response(toHead: true)
        let waiting = try TestSocket(port: port)
        try waiting.send("GET /never HTTP/1.1\r\nHost: x\r\n\r\n")
        _ = arrived.wait()
        server.stop(within: .milliseconds(50))
        #expect(try waiting.response().status == 503)
        #expect(try streaming.isClosedByServer())
        #expect(stream.write("x".utf8) == .closed)
        held.withLock { $0.removeAll() }
    }

    @Test func stopUnderLoadLosesNoResponseThatItBegan() throws {
        let (server, port) = try serve { routes in
            routes.add(.get, "/stream") { _, responder in responder.respond(.text("whole\n")) }
        }
        let counts = Mutex((responded: 0, refused: 0, broken: 0))
        let running = try Rendezvous<Bool>()
        var threads: [EventLoopHandle] = []
        for index in 0..<4 {
            threads.append(
                try EventLoop.start(name: "client-\(index)") { eventLoop in
                    defer { eventLoop.stop() }
                    while let client = try? TestSocket(port: port) {
                        guard (try? client.send(Self.request)) != nil, let response = try? client.response() else {
                            counts.withLock { $0.broken += 1 }
                            continue
                        }
                        counts.withLock {
                            if response.status == 200 && response.text == "whole\n" {
                                $0.responded += 1
                            } else {
                                $0.refused += 1
                            }
                        }
                        running.put(true)
                    }
                })
        }
        _ = running.wait()
        server.stop()
        for thread in threads { thread.join() }
        let result = counts.withLock { $0 }
        #expect(result.responded > 0)
        // Requests after the beginning of the stop may be refused or find the connection closed. Each client has one
        // request at a time.
        #expect(result.broken <= 4)
    }
}

/// Writes into a stream, 1 KiB at a time, as fast as the stream accepts it.
private final class Feeder: Sendable {
    let stream: HTTPBodyStream
    let pauses = Mutex(0)
    private let size: Int
    private let made = Mutex(0)

    init(_ stream: HTTPBodyStream, size: Int) {
        self.stream = stream
        self.size = size
    }

    func feed() {
        while true {
            let next = made.withLock { $0 }
            if next >= size { return stream.finish() }
            switch stream.write(repeatElement(UInt8(truncatingIfNeeded: next >> 10), count: 1_024)) {
            case .accepted: made.withLock { $0 = next + 1_024 }
            case .closed: return
            case .full:
                pauses.withLock { $0 += 1 }
                return stream.whenDrained { [self] in feed() }
            }
        }
    }
}
