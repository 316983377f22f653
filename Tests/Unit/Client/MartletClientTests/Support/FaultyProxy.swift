import Foundation
import MartletClient
import MartletKafkaProtocol
import MartletTesting
import Testing

/// Stands between clients and a broker of its own, and interferes with the responses.
final class FaultyProxy: Sendable {
    enum Action {
        case send([UInt8])
        /// The connection stays open, and is silent from now on.
        case hang
        case disconnect
    }

    private struct Rule {
        var decide: @Sendable (ApiKey?, [UInt8]) -> Action = { .send($1) }
    }

    let broker: TestBroker
    private let port: ReservedPort
    private let listener = socket(AF_INET, Int32(SOCK_STREAM.rawValue | SOCK_CLOEXEC.rawValue), 0)
    private let rule = Locked(Rule())

    static func run(
        partitions: Int = 1, configure: (inout KafkaClient.Configuration) -> Void = { _ in },
        _ body: (Fixture, FaultyProxy) async throws -> Void
    ) async throws {
        let proxy = try FaultyProxy()
        defer {
            shutdown(proxy.listener, Int32(SHUT_RDWR))
            proxy.broker.stop()
        }
        var configuration = KafkaClient.Configuration(bootstrapServers: proxy.port.address)
        configuration.logHandler = Recorder()
        configure(&configuration)
        try await Fixture.run(configuration, partitions: partitions) { try await body($0, proxy) }
    }

    private init() throws {
        port = try ReservedPort()
        broker = try TestBroker(
            settings: Fixture.brokerSettings.merging(["advertised.listeners": "PLAINTEXT://\(port.address)"]) { $1 })
        var isOn: Int32 = 1
        setsockopt(listener, SOL_SOCKET, SO_REUSEADDR, &isOn, 4)
        guard Self.call(bind, listener, port.number), listen(listener, 128) == 0 else { throw Planned() }
        Thread.detachNewThread { [self] in
            while case let client = accept(listener, nil, nil), client >= 0 {
                Thread.detachNewThread { self.serve(client) }
            }
        }
    }

    deinit { close(listener) }

    /// The sizes of the requests so far, in bytes.
    let requests = Locked<[(key: ApiKey?, size: Int)]>([])

    func interfere(_ decide: @escaping @Sendable (ApiKey?, [UInt8]) -> Action) { rule.change { $0.decide = decide } }

    /// Does this to the next response of an API, and then calls `completion`.
    func once(_ key: ApiKey, _ action: Action, completion: @escaping @Sendable () -> Void = {}) {
        let isDue = Locked(true)
        interfere { found, frame in
            guard found == key, isDue.change({ exchange(&$0, with: false) }) else { return .send(frame) }
            completion()
            return action
        }
    }

    /// Runs `body` in a task that is cancelled while it waits for a response, which never comes. Returns its error.
    func cancel(during key: ApiKey, _ body: @escaping @Sendable () async throws -> Void) async -> (any Error)? {
        let (hangs, continuation) = AsyncStream<Void>.makeStream()
        once(key, .hang) { continuation.finish() }
        let task = Task(operation: body)
        for await _ in hangs {}
        task.cancel()
        return await #expect(throws: (any Error).self) { try await task.value }
    }

    private func serve(_ client: Int32) {
        let server = socket(AF_INET, Int32(SOCK_STREAM.rawValue | SOCK_CLOEXEC.rawValue), 0)
        defer { _ = (close(client), close(server)) }
        guard Self.call(connect, server, broker.port) else { return }
        while let request = readFrame(client) {
            let key = ApiKey(rawValue: Int16(request[0]) << 8 | Int16(request[1]))
            requests.change { $0.append((key, request.count)) }
            write(request, to: server)
            guard let response = readFrame(server) else { return }
            switch rule.value.decide(key, response) {
            case .send(let frame): write(frame, to: client)
            case .hang: while readFrame(client) != nil {}
            case .disconnect: return
            }
        }
    }

    private func readFrame(_ socket: Int32) -> [UInt8]? {
        func read(_ count: Int) -> [UInt8]? {
            var bytes = [UInt8](repeating: 0, count: count)
            return recv(socket, &bytes, count, Int32(MSG_WAITALL)) == count ? bytes : nil
        }
        return read(4).flatMap { read($0.reduce(0) { $0 << 8 | Int($1) }) }
    }

    private func write(_ frame: [UInt8], to socket: Int32) {
        send(
            socket, withUnsafeBytes(of: UInt32(frame.count).bigEndian, Array.init) + frame, frame.count + 4,
            Int32(MSG_NOSIGNAL))
    }

    private static func call(
        _ function: (Int32, UnsafePointer<sockaddr>?, socklen_t) -> Int32, _ socket: Int32, _ port: UInt16
    ) -> Bool {
        withUnsafeBytes(of: ReservedPort.loopback(port: port)) {
            function(socket, $0.assumingMemoryBound(to: sockaddr.self).baseAddress, socklen_t($0.count)) == 0
        }
    }
}
