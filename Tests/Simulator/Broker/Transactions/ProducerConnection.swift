import MartletBytes
import MartletRuntime

/// One connection of a transactional producer. It takes requests while it is still connecting.
final class ProducerConnection: ConnectionHandler {
    enum Outcome {
        case responded(UnsafeRawBufferPointer)
        /// The request was sent, and may still have its effect.
        case lost
        case notSent
    }

    /// Shorter than some waits of a broker, so that a request can be overtaken by its retry.
    private static let patience = Interval.seconds(3)

    private let loop: EventLoop
    private let world: SharedModel
    private var connection: Connection?
    private var pipeline = RequestPipeline<TransactionStep>()
    private var unsent: [UInt8] = []
    private var waiters: [(timer: DeadlineToken, completion: (Outcome) -> Void)] = []
    private(set) var hasEnded = false

    var isIdle: Bool { connection != nil && !hasEnded && waiters.isEmpty }

    init(to broker: SocketAddress, _ loop: EventLoop, _ world: SharedModel) {
        (self.loop, self.world) = (loop, world)
        loop.connect(to: broker, timeout: .seconds(1)) { [self] outcome in
            guard case .success(let connection) = outcome, !hasEnded else {
                end(.notSent)
                return nil
            }
            self.connection = connection
            flush()
            return self
        }
    }

    func send(_ request: ClientRequest<TransactionStep>, completion: @escaping (Outcome) -> Void) {
        guard !hasEnded else { return completion(.notSent) }
        world.attempt { _ in unsent += try pipeline.frame(request) }
        waiters.append((loop.schedule(after: ProducerConnection.patience) { [self] in close() }, completion))
        flush()
    }

    /// Does not wait for responses. What was sent may still arrive.
    func close() {
        end(connection == nil ? .notSent : .lost)
        connection?.close(afterFlush: true)
    }

    private func flush() {
        guard let connection, connection.isOpen else { return }
        connection.withOutput { $0.write(unsent) }
        unsent = []
    }

    private func end(_ outcome: Outcome) {
        hasEnded = true
        while !waiters.isEmpty { finishOldest(outcome) }
    }

    private func finishOldest(_ outcome: Outcome) {
        let waiter = waiters.removeFirst()
        loop.cancel(waiter.timer)
        waiter.completion(outcome)
    }

    func received(_ frame: UnsafeMutableRawBufferPointer) -> FrameDisposition {
        var body: UnsafeRawBufferPointer?
        world.attempt { _ in body = try pipeline.received(UnsafeRawBufferPointer(frame)).body }
        if let body, !hasEnded { finishOldest(.responded(body)) }
        return .consumed
    }

    func closed(_ reason: CloseReason) {
        connection = nil
        if reason == .shardEnded { waiters = [] }
        end(.lost)
    }
}
