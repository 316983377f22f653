package import MartletKafkaClientCore
package import MartletKafkaConnections
package import MartletNetworking
import MartletPOSIXEventLoop

/// The thread with a client's event loop.
package struct ClientThread: Sendable {
    typealias Job = @Sendable (LoopContext) -> Void

    private let inbox: LoopInbox<Job>
    private let ended: Promise<Void>

    static func start(_ settings: LoopSettings) throws(KafkaError) -> ClientThread {
        do throws(SystemError) {
            let thread = ClientThread(inbox: try LoopInbox(), ended: Promise())
            let replies = try LoopInbox<PollEventLoop.Reply>()
            try POSIXThread.detach { thread.run(PollEventLoop(replies: replies), settings: settings) }
            return thread
        } catch {
            throw KafkaError(.unavailable, "the client cannot start: \(error)")
        }
    }

    private func run(_ eventLoop: PollEventLoop, settings: LoopSettings) {
        let context = LoopContext(settings: settings, eventLoop: eventLoop)
        eventLoop.receive(from: inbox) { job in job(context) }
        eventLoop.onEnd {
            for id in context.drivers.keys { context.close(id) }
        }
        eventLoop.run()
        extendLifetime(context)
        ended.resolve(.success(()))
    }

    /// Runs a job on the thread, after those posted before. It is dropped if the thread has ended.
    func post(_ job: @escaping Job) { inbox.post(job) }

    func isSame(as other: ClientThread) -> Bool { inbox === other.inbox }

    /// Returns when all sockets are closed.
    func stop() async {
        post { $0.stop() }
        try? await ended.value(onCancel: {})
    }
}

/// The checked form of a client's configuration.
package struct LoopSettings: Sendable {
    package let client: ClientConfiguration
    package let security: LinkSecurity
    let closeTimeout: Interval
    let reporter: Reporter
}

/// An object that lives on the event loop, and works for a producer, a consumer or the like.
package protocol Driver: AnyObject, SendableMetatype {
    /// Ends everything at once.
    func close()
}

/// What lives on a client's thread.
package final class LoopContext {
    let settings: LoopSettings
    let loop: any ClientLoop
    private(set) var drivers: [Int: any Driver] = [:]
    private var unreachable: Set<BrokerAddress> = []
    private let pollLoop: PollEventLoop

    fileprivate init(settings: LoopSettings, eventLoop: PollEventLoop) {
        self.settings = settings
        pollLoop = eventLoop
        loop = SocketClientLoop(eventLoop: eventLoop, loginPool: ThreadPerJob(), security: settings.security)
    }

    package var eventLoop: any EventLoopProtocol { pollLoop }

    func add(_ driver: any Driver, id: Int) { drivers[id] = driver }

    func close(_ id: Int) { drivers.removeValue(forKey: id)?.close() }

    fileprivate func stop() { pollLoop.stop() }

    /// Each driver has its own connections, since a broker serves the requests of one connection in turn.
    package func makeClient(createsTopics: Bool = false) -> Client {
        var configuration = settings.client
        configuration.allowAutoTopicCreation = createsTopics
        let client = Client(loop: loop, configuration: configuration, seed: .random(in: 0 ... .max))
        client.onConnectionChange = { [weak self] in self?.report($0) }
        return client
    }

    package func makeCredentialSource(_ login: LoginMethod) -> CredentialSource {
        CredentialSource(login, on: pollLoop, pool: ThreadPerJob())
    }

    private func report(_ change: ConnectionChange) {
        let reporter = settings.reporter
        switch change {
        case .ready(let address):
            guard unreachable.remove(address) != nil else { return }
            reporter.log(.info, "a broker is reachable again", ["broker": "\(address)"])
        case .failed(let address, let reason):
            reporter.count("kafka_client_connection_failures_total", ["broker": "\(address)"])
            guard unreachable.insert(address).inserted else { return }
            reporter.log(.warning, "a connection has failed", ["broker": "\(address)", "error": reason])
        }
    }
}
