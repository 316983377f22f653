import MartletBytes
import MartletRuntime
import Synchronization
import Testing

/// Processes of a simulation that talk to each other.
@Suite struct SimulationTests {
    /// What happened in a run, in order.
    private final class Notes: Sendable {
        private let notes = Mutex<[String]>([])
        var all: [String] { notes.withLock { $0 } }
        func add(_ note: String) { notes.withLock { $0.append(note) } }
    }

    /// A file in memory that a simulated socket can send from.
    private final class MemoryFile: SimulatedFileSource {
        private let bytes: [UInt8]
        init(_ bytes: [UInt8]) { self.bytes = bytes }

        func copyBytes(at position: Int64, into buffer: UnsafeMutableRawBufferPointer) -> Int? {
            let rest = bytes.dropFirst(Int(position)).prefix(buffer.count)
            buffer.copyBytes(from: rest)
            return rest.count
        }
    }

    private static let address = SocketAddress("10.0.0.1", port: 9092)

    /// A client sends frames of all sizes, and a server responds to each with its bytes, in three forms, behind a job of its pool.
    private func echo(seed: UInt64) throws -> (notes: [String], fingerprint: UInt64) {
        let simulation = Simulation(seed: seed)
        let notes = Notes()
        let address = try #require(Self.address)
        let server = simulation.makeProcess("server", address: address)
        let client = simulation.makeProcess("client", address: try #require(SocketAddress("10.0.0.2", port: 0)))
        try simulation.run(in: server) {
            let pool = try BlockingPool(name: "pool", threads: 2)
            _ = try EventLoop.start(name: "server") { eventLoop in
                do {
                    try eventLoop.listen(on: address) { connection in
                        let handler = ScriptedHandler(connection)
                        handler.onFrame = { frame in
                            let bytes = Array(frame)
                            connection.withOutput { $0.write(Int32(3 * bytes.count)) }
                            connection.withOutput { $0.write(bytes) }
                            connection.sendFile(MemoryFile(bytes), descriptor: -1, position: 0, count: bytes.count)
                            connection.send(Buffer(bytes).all)
                            try? connection.eventLoop.runOrRefuse(on: pool, job: { bytes.count }) {
                                notes.add("job \($0)")
                            }
                            return .consumed
                        }
                        return handler
                    }
                } catch {
                    notes.add("\(error)")
                }
            }
        }
        let sizes = [0, 1, 100, 30_000, 5, 200_000]
        try simulation.run(in: client) {
            _ = try EventLoop.start(name: "client") { eventLoop in
                func connect() {
                    eventLoop.connect(to: address) { outcome in
                        guard case .success(let connection) = outcome else {
                            // The server does not listen yet.
                            eventLoop.schedule(after: .milliseconds(1)) { connect() }
                            return nil
                        }
                        let handler = ScriptedHandler(connection)
                        handler.onFrame = { frame in
                            notes.add("frame \(frame.count)")
                            let count = frame.count / 3
                            #expect(Array(frame) == pattern(count) + pattern(count) + pattern(count))
                            return .consumed
                        }
                        for size in sizes { connection.respond(pattern(size)) }
                        return handler
                    }
                }
                connect()
            }
        }
        let end = simulation.now + .seconds(60)
        while notes.all.count < 2 * sizes.count, simulation.now < end { simulation.step() }
        #expect(notes.all.filter { $0.hasPrefix("frame") } == sizes.map { "frame \(3 * $0)" })
        #expect(notes.all.filter { $0.hasPrefix("job") }.count == sizes.count)
        simulation.kill(server)
        simulation.kill(client)
        return (notes.all, simulation.fingerprint)
    }

    @Test func bytesArriveWhateverTheSeed() throws {
        for seed in 1...8 as ClosedRange<UInt64> { _ = try echo(seed: seed) }
    }

    @Test func aSeedRepeatsARun() throws {
        let first = try echo(seed: 7)
        let second = try echo(seed: 7)
        #expect(first.notes == second.notes)
        #expect(first.fingerprint == second.fingerprint)
        #expect(try echo(seed: 8).fingerprint != first.fingerprint)
    }

    /// A job may wait for an event loop: the others go on meanwhile.
    @Test func aJobMayWait() throws {
        let simulation = Simulation(seed: 1)
        let notes = Notes()
        let process = simulation.makeProcess("waiter", address: try #require(Self.address))
        try simulation.run(in: process) {
            let pool = try BlockingPool(name: "pool", threads: 1)
            let (handle, mailbox) = try EventLoop.start(name: "event loop", receiving: Rendezvous<Int>.self) {
                eventLoop, inbox in
                inbox.open { question in eventLoop.schedule(after: .seconds(3)) { question.put(5) } }
            }
            let start = MonotonicTime.current()
            try pool.submit {
                guard let question = try? Rendezvous<Int>() else { return }
                mailbox.post(question)
                notes.add("result \(question.wait()) after \((MonotonicTime.current() - start).milliseconds / 1_000) s")
                BlockingPool.pause(.seconds(2))
                notes.add("rested for \((MonotonicTime.current() - start).milliseconds / 1_000) s")
            }
            pool.shutDown()
            handle.stop()
            handle.join()
        }
        #expect(notes.all == ["result 5 after 3 s", "rested for 5 s"])
        #expect(!simulation.step())
    }

    /// The peers of a process that is killed hear of it.
    @Test func killingAProcessClosesItsConnections() throws {
        let simulation = Simulation(seed: 3)
        let notes = Notes()
        let address = try #require(Self.address)
        let server = simulation.makeProcess("server", address: address)
        let client = simulation.makeProcess("client", address: try #require(SocketAddress("10.0.0.2", port: 0)))
        try simulation.run(in: server) {
            _ = try EventLoop.start(name: "server") { eventLoop in
                _ = try? eventLoop.listen(on: address) { connection in
                    notes.add("accepted")
                    return ScriptedHandler(connection)
                }
            }
        }
        simulation.step()
        try simulation.run(in: client) {
            _ = try EventLoop.start(name: "client") { eventLoop in
                eventLoop.connect(to: address) { outcome in
                    guard case .success(let connection) = outcome else { return nil }
                    let handler = ScriptedHandler(connection)
                    handler.onClosed = { notes.add("\($0)") }
                    return handler
                }
            }
        }
        while notes.all.isEmpty { simulation.step() }
        simulation.kill(server)
        while notes.all.count < 2, simulation.step() {}
        #expect(notes.all == ["accepted", "closedByPeer"])
        simulation.kill(client)
    }
}
