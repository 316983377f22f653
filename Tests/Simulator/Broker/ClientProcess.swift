import MartletBytes
import MartletRuntime

/// A client in a process of its own: it connects to a broker, again and again, and gives its machine what happens.
final class ClientProcess<Machine: ClientMachine> {
    private let loop: EventLoop
    private let brokers: [SocketAddress]
    /// The one that it is connected to.
    private var broker = ""
    private let world: SharedModel
    private var machine: Machine
    private var generator: SeededGenerator
    private var pipeline = RequestPipeline<Machine.Purpose>()
    private var connection: Connection?
    private var isPausing = false
    /// When the client began to wait for the next response.
    private var waitsSince = MonotonicTime(nanoseconds: 0)
    /// How long the client waits for a response before it connects again.
    private static var patience: Interval { .seconds(12) }

    /// Starts the process. It lives until the simulation kills it.
    @discardableResult
    static func start(
        _ machine: Machine, named name: String, at address: SocketAddress, of brokers: [SocketAddress],
        _ world: SharedModel, in simulation: Simulation, seed: UInt64
    ) throws -> SimulatedProcess {
        try simulation.startClient(named: name, at: address) { loop in
            ClientProcess(machine, loop, brokers, world, SeededGenerator(seed: seed)).connect()
        }
    }

    private init(
        _ machine: Machine, _ loop: EventLoop, _ brokers: [SocketAddress], _ world: SharedModel,
        _ generator: SeededGenerator
    ) {
        self.machine = machine
        self.loop = loop
        self.brokers = brokers
        self.world = world
        self.generator = generator
    }

    private func connect() {
        guard let broker = brokers.randomElement(using: &generator) else { return }
        loop.connect(to: broker, timeout: .seconds(1)) { [self] outcome in
            guard case .success(let connection) = outcome else {
                loop.schedule(after: pause()) { [self] in connect()
                }
                return nil
            }
            self.connection = connection
            self.broker = broker.hostText
            waitsSince = loop.now
            world.change { model in
                model.connections += 1
                machine.connected(&model)
            }
            goOn()
            return self
        }
    }

    /// For how much longer there is little traffic.
    private var calm: Interval { world.change { $0.calmUntil } - loop.now }

    private func pause() -> Interval {
        let short = Interval.milliseconds(Int64.random(in: 1...100, using: &generator))
        return max(short, min(calm, .nanoseconds(short.nanoseconds * 50)))
    }

    /// Sends what the machine has to ask. Where that is nothing, it is asked again after a pause.
    private func goOn() {
        guard let connection, connection.isOpen else { return }
        if Machine.breaksConnections, generator.chance(0.002) { return connection.close(afterFlush: false) }
        if pipeline.count == 0 { waitsSince = loop.now }
        if loop.now - waitsSince > ClientProcess.patience { return connection.close(afterFlush: false) }
        world.attempt { model in
            while let request = try machine.next(outstanding: pipeline.count, &model) {
                let frame = try pipeline.frame(request)
                connection.withOutput { $0.write(frame) }
            }
        }
        guard !isPausing else { return }
        isPausing = true
        loop.schedule(after: pause()) { [self] in
            isPausing = false
            goOn()
        }
    }
}

extension Simulation {
    /// Starts a process with one loop.
    func startClient(
        named name: String, at address: SocketAddress, _ body: @escaping @Sendable (EventLoop) -> Void
    ) throws -> SimulatedProcess {
        var options = EventLoopOptions()
        options.scratchBytes = 1 << 16
        let process = makeProcess(name, address: address)
        try run(in: process) { _ = try EventLoop.start(name: name, options: options) { body($0) } }
        return process
    }
}

extension ClientProcess: ConnectionHandler {
    func received(_ frame: UnsafeMutableRawBufferPointer) -> FrameDisposition {
        world.attempt { model in
            let (request, body) = try pipeline.received(UnsafeRawBufferPointer(frame))
            waitsSince = loop.now
            model.responding = broker
            try machine.received(body, to: request, &model)
        }
        if machine.isMisdirected { connection?.close(afterFlush: false) }
        if calm <= .zero { goOn() }
        return .consumed
    }

    func closed(_ reason: CloseReason) {
        connection = nil
        let purposes = pipeline.end()
        world.change { model in
            model.connections -= 1
            machine.lost(purposes, &model)
        }
        guard reason != .shardEnded else { return }
        if calm > .zero { loop.schedule(after: pause()) { [self] in connect() } } else { connect() }
    }
}
