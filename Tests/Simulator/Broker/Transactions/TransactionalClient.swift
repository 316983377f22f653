import MartletBytes
import MartletKafkaProtocol
import MartletRuntime
import MartletTransactionCoordinator

/// Takes the requests of a transactional producer to the brokers, and sends stale ones between them. It finds a leader or
/// a coordinator by trying one broker after the other, so it also meets those that were replaced and do not know it.
final class TransactionalClient {
    private typealias Request = ClientRequest<TransactionStep>

    /// As in real clients, the coordinator has a connection of its own.
    private struct Route: Hashable {
        let broker: Int
        let isCoordinator: Bool
    }

    private let loop: EventLoop
    private let brokers: [SocketAddress]
    private let world: SharedModel
    private var machine: TransactionalProducerMachine
    private var generator: SeededGenerator
    private var guesses: [TransactionStep.Destination: Int] = [:]
    private var connections: [Route: ProducerConnection] = [:]
    /// Requests of version 1 that are still to arrive, each on a connection that the producer has replaced.
    private var delayed: [(request: Request, connection: ProducerConnection)] = []
    private var alarm: DeadlineToken?

    init(
        _ machine: TransactionalProducerMachine, _ loop: EventLoop, _ brokers: [SocketAddress], _ world: SharedModel,
        seed: UInt64
    ) {
        (self.machine, self.loop, self.brokers, self.world) = (machine, loop, brokers, world)
        generator = SeededGenerator(seed: seed)
    }

    func goOn() {
        var requests: [Request] = []
        world.attempt { model in
            while let request = try machine.next(at: loop.now, &model) { requests.append(request) }
        }
        wake(at: machine.pausedUntil > loop.now ? machine.pausedUntil : loop.now + .milliseconds(100))
        for request in requests { send(request) }
    }

    private func wake(at moment: MonotonicTime) {
        if let alarm { loop.cancel(alarm) }
        alarm = loop.schedule(at: moment) { [self] in
            alarm = nil
            goOn()
        }
    }

    private func route(of step: TransactionStep) -> Route {
        Route(broker: guesses[step.destination] ?? 0, isCoordinator: step.destination == .transactionCoordinator)
    }

    private func connection(_ route: Route) -> ProducerConnection {
        if let known = connections[route], !known.hasEnded { return known }
        let fresh = ProducerConnection(to: brokers[route.broker], loop, world)
        connections[route] = fresh
        return fresh
    }

    private func send(_ request: Request) {
        let (step, route) = (request.purpose, route(of: request.purpose))
        let isDisturbed = machine.script == .random && (step.isWrite || step.isEnd)
        let isDelayed = isDisturbed && machine.identity.version == .one && generator.chance(0.1)
        let abandoned = isDelayed && connections[route]?.isIdle == true ? connections.removeValue(forKey: route) : nil
        connection(route).send(request) { [self] outcome in
            let isAccepted = take(outcome, of: request, from: route.broker)
            // A broker can only fence a connection if it has seen the one that replaces it.
            if let abandoned, isAccepted { delay(request, on: abandoned) } else { abandoned?.close() }
            guard isAccepted else { return wake(at: loop.now) }
            if isDisturbed, generator.chance(0.2) { replay() }
            goOn()
        }
        if isDisturbed, generator.chance(0.01) { connections[route]?.close() }
    }

    /// Returns whether the broker has accepted the request.
    private func take(_ outcome: ProducerConnection.Outcome, of request: Request, from broker: Int) -> Bool {
        var error: ErrorCode?
        world.attempt { model in
            switch outcome {
            case .lost: machine.failed(request.purpose, isLost: true, at: loop.now, &model)
            case .notSent: machine.failed(request.purpose, isLost: false, at: loop.now, &model)
            case .responded(let body):
                let response = try TransactionStepResponse(body, to: request, model)
                (error, model.responding) = (response.error, brokers[broker].hostText)
                try machine.received(response, to: request.purpose, at: loop.now, &model)
            }
        }
        let isMisdirected = error?.isRetriable != false && error != .concurrentTransactions
        // Old metadata may send a client to another broker at any time.
        if isMisdirected || generator.chance(0.03) {
            guesses[request.purpose.destination] = (broker + 1) % brokers.count
        }
        return error == ErrorCode.none
    }

    // MARK: Stale requests

    private func delay(_ request: Request, on connection: ProducerConnection) {
        guard let marker = request.purpose.marker(isCommit: generator.chance(0.5)), generator.chance(0.5) else {
            return delayed.append((request, connection))
        }
        world.attempt { delayed.append((try machine.identity.request(marker, $0), connection)) }
    }

    private func replay() {
        if let request = machine.staleRequests.randomElement(using: &generator) {
            replay(request, on: ProducerConnection(to: brokers[route(of: request.purpose).broker], loop, world))
        } else if !delayed.isEmpty {
            let (request, connection) = delayed.removeFirst()
            replay(request, on: connection)
        }
    }

    /// The response is not judged: a harmless copy may be accepted, and readers notice what a harmful one does.
    private func replay(_ request: Request, on connection: ProducerConnection) {
        world.change { $0.note("\(machine.identity.id) replays \(request.purpose.name)") }
        connection.send(request) { _ in connection.close() }
    }
}
