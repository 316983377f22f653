import BrokerCore
import HTTPServer
import KafkaConnections
import Metadata
import Runtime

/// A thread that serves requests of the API, as a Kafka client of their users.
final class ConsoleWorker {
    /// The names of the threads. Reading has its own, with a lower priority, so that a search or a
    /// comparison of schemas delays no write.
    enum Role: String {
        case general = "console"
        case reading = "console-read"

        init(_ kind: Endpoint.Kind) { self = [.read, .stream, .take, .schemas].contains(kind) ? .reading : .general }
    }

    struct Job: Sendable {
        let request: APIRequest
        let responder: HTTPResponder
        let caller: Caller
    }

    private static let reportDelay = Interval.milliseconds(10)

    let loop: EventLoop
    let context: BrokerContext
    let manager: Peers<ConsoleManager>.Sender
    /// Connects to other brokers, as this broker.
    let sockets: SocketClientLoop
    private let connectionLimit: Int
    private var pools: [Endpoint.Kind: ClientPool] = [:]
    /// The time by user that shard 0 has not been told of.
    private var unreportedTimes: [Principal: Interval] = [:]

    static func start(
        _ role: Role, _ context: BrokerContext, connectionLimit: Int, manager: @escaping Peers<ConsoleManager>.Sender
    )
        throws -> (EventLoopHandle, Mailbox<Job>)
    {
        var options = EventLoopOptions()
        (options.keptInputBytes, options.memory) = (8 << 20, MemoryBudget(limit: 128 << 20))
        return try EventLoop.start(name: role.rawValue, options: options, receiving: Job.self) { loop, inbox in
            if role == .reading { ProcessSetup.lowerThreadPriority() }
            inbox.open(ConsoleWorker(loop, context, connectionLimit, manager).serve)
        }
    }

    private init(
        _ loop: EventLoop, _ context: BrokerContext, _ connectionLimit: Int,
        _ manager: @escaping Peers<ConsoleManager>.Sender
    ) {
        (self.loop, self.context, self.connectionLimit, self.manager) = (loop, context, connectionLimit, manager)
        sockets = SocketClientLoop(loop, context)
        loop.repeat(every: .seconds(1)) { [self] in for pool in pools.values { pool.expire() } }
        loop.repeat(every: .seconds(10), loop.releaseInputBuffers)
    }

    /// Does `work` now, and counts its time against the user's quota of request time.
    func charging(_ user: Principal, for work: () -> Void) {
        let start = MonotonicTime.current()
        work()
        let time = MonotonicTime.current() - start
        if unreportedTimes.isEmpty {
            loop.schedule(after: Self.reportDelay) { [self] in
                manager { [unreportedTimes] in $0.charge(unreportedTimes) }
                unreportedTimes = [:]
            }
        }
        unreportedTimes[user] = unreportedTimes[user, default: .zero] + time
    }

    private func serve(_ job: Job) {
        let pool = pool(for: job.request.endpoint.kind)
        pool.lease(for: job.caller) { [self] user in
            if let user {
                APICall(job.request, job.responder, job.caller, user, self) { pool.release(user, isReusable: $0) }
                    .start()
            } else {
                job.responder.respond(
                    Problem(.tooManyRequests, "too many requests of this kind are under way").response)
            }
        }
    }

    private func pool(for kind: Endpoint.Kind) -> ClientPool {
        if let known = pools[kind] { return known }
        let capacity = min(
            [.stream: 64, .take: 128, .produce: 32, .acknowledge: 32][kind] ?? 8, max(connectionLimit / 8, 2))
        let pool = ClientPool(self, capacity: capacity, queueLimit: kind == .stream ? 0 : connectionLimit / 4)
        pools[kind] = pool
        return pool
    }
}
