import Glibc
import HTTPClient
import KafkaClientCore
import KafkaConnections
import Runtime
import SASL

/// The thread with a client's event loop. This file is the module's only contact with the operating system.
struct ClientThread: Sendable {
    private struct Job {
        let run: @Sendable (LoopContext) -> Void
    }

    private let handle: EventLoopHandle
    private let mailbox: Mailbox<Job>
    private let ended: Promise<Void>

    static func start(_ settings: LoopSettings) throws(KafkaError) -> ClientThread {
        let ended = Promise<Void>()
        do throws(SystemError) {
            let pool = try BlockingPool(name: "kafka-resolver", threads: 2)
            let (handle, mailbox) = try EventLoop.start(name: "kafka-client", receiving: Job.self) { eventLoop, inbox in
                let context = LoopContext(settings, eventLoop, pool)
                inbox.open { $0.run(context) }
                eventLoop.onEnd {
                    for id in context.drivers.keys { context.close(id) }
                    ended.resolve(.success(()))
                }
            }
            return ClientThread(handle: handle, mailbox: mailbox, ended: ended)
        } catch {
            throw KafkaError(.unavailable, "the client cannot start: \(error)")
        }
    }

    /// Runs a job on the thread, after those posted before. It is dropped if the thread has ended.
    func post(_ job: @escaping @Sendable (LoopContext) -> Void) { mailbox.post(Job(run: job)) }

    func isSame(as other: ClientThread) -> Bool { handle === other.handle }

    /// Returns when all sockets are closed.
    func stop() async {
        handle.stop()
        try? await ended.value(onCancel: {})
        handle.join()
    }

    static func writeToStandardError(_ line: String) { _ = write(STDERR_FILENO, line + "\n", line.utf8.count + 1) }
}

/// The checked form of a client's configuration.
struct LoopSettings: Sendable {
    let client: ClientConfiguration
    let security: LinkSecurity
    let closeTimeout: Interval
    let warn: @Sendable (String) -> Void
}

/// An object that lives on the event loop, and works for a producer, a consumer or the like.
protocol Driver: AnyObject, SendableMetatype {
    /// Ends everything at once.
    func close()
}

/// What lives on a client's thread.
final class LoopContext {
    let settings: LoopSettings
    let loop: any ClientLoop
    private(set) var drivers: [Int: any Driver] = [:]
    private var lastID = 0
    private var unreachable: Set<BrokerAddress> = []
    private let eventLoop: EventLoop
    private let pool: BlockingPool

    fileprivate init(_ settings: LoopSettings, _ eventLoop: EventLoop, _ pool: BlockingPool) {
        (self.settings, self.eventLoop, self.pool) = (settings, eventLoop, pool)
        loop = SocketClientLoop(eventLoop: eventLoop, resolvers: pool, security: settings.security)
    }

    func add(_ driver: any Driver) -> Int {
        lastID += 1
        drivers[lastID] = driver
        return lastID
    }

    func close(_ id: Int) { drivers.removeValue(forKey: id)?.close() }

    /// Each driver has its own connections, since a broker serves the requests of one connection in turn.
    func makeClient(createsTopics: Bool = false) -> Client {
        var configuration = settings.client
        configuration.allowAutoTopicCreation = createsTopics
        let client = Client(loop: loop, configuration: configuration, seed: .random(in: 0 ... .max))
        client.onConnectionChange = { [weak self] in self?.report($0) }
        return client
    }

    func makeHTTPClient() -> Result<HTTPClient, HTTPClientError> {
        Result { () throws(HTTPClientError) in try HTTPClient(on: eventLoop) }
    }

    func makeCredentialSource(_ login: LoginMethod) -> CredentialSource {
        CredentialSource(login, on: eventLoop, pool: pool)
    }

    private func report(_ change: ConnectionChange) {
        switch change {
        case .ready(let address): unreachable.remove(address)
        case .failed(let address, let reason):
            if unreachable.insert(address).inserted { settings.warn("\(address): \(reason)") }
        }
    }
}
