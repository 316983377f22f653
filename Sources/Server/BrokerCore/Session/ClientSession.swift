import BugInjection
import Bytes
import Files
import KafkaProtocol
import MartletLogging
import Partitions
import Replication
import Runtime
import TLS

/// Serves the requests that sessions read from their connections.
protocol RequestServer: AnyObject {
    /// - Parameters:
    ///   - cursor: stands after the header fields that all versions have.
    ///   - frame: the whole request, valid until the end of the tick.
    func serve(
        _ head: RequestHead, _ cursor: inout ByteCursor, _ frame: UnsafeMutableRawBufferPointer,
        _ session: ClientSession
    )
}

/// The parts of a shard that its sessions use.
package final class SessionEnvironment {
    package let loop: EventLoop
    let requests: RequestMetrics
    package let quotas: ShardQuotas
    package let access: AccessManager
    package let lostBrokers: LostBrokers
    let memory: MemoryReleaser
    package let log = Logger(label: "broker")
    /// For requests that were postponed to try TLS settings, by the numbers of their sessions: the problem, if any.
    package var tlsTrials: [UInt64: TLSError?] = [:]
    /// Logs that a client used an unsupported feature.
    var warn: (UnsupportedClientLogger.Client) -> Void = { _ in }
    /// Finds the address by which clients of a listener reach a broker.
    var endpoint: (NodeID, ListenerInfo) -> NodeEndpoint? = { _, _ in nil }
    /// Called with each session that has ended.
    package var closeObservers: [(ClientSession) -> Void] = []

    init(loop: EventLoop, requests: RequestMetrics, quotas: ShardQuotas, access: AccessManager, memory: MemoryReleaser)
    {
        self.memory = memory
        self.access = access
        self.loop = loop
        self.requests = requests
        self.quotas = quotas
        lostBrokers = LostBrokers(loop)
    }
}

/// How a session interrupts the request that its connection waits for.
struct BusyRequest {
    /// Called if the connection closes: cancels what the request waits for.
    var cancel: (() -> Void)?
    /// Called if another request arrives, so that this one can complete early.
    var hurry: (() -> Void)?
}

/// One client connection: takes requests, and writes their responses in the order of the requests.
package final class ClientSession: ConnectionHandler {
    package let environment: SessionEnvironment
    // The services that every request needs. Each is a constant of the session, because reading it through another
    // object would count references.
    let requests: RequestMetrics
    let quotas: ShardQuotas
    let server: any RequestServer
    package let connection: Connection
    package var identity: SessionIdentity
    package private(set) var isClosed = false
    var order = RequestOrder()
    private(set) var produces = ProduceQueue()
    var usage = ClientUsage()
    var recentTopics = RecentTopics()
    var busy = BusyRequest()

    init(
        _ environment: SessionEnvironment, _ server: any RequestServer, connection: Connection,
        _ identity: SessionIdentity
    ) {
        self.environment = environment
        requests = environment.requests
        quotas = environment.quotas
        self.server = server
        self.connection = connection
        self.identity = identity
    }

    // MARK: Requests

    package func received(_ frame: UnsafeMutableRawBufferPointer) -> FrameDisposition {
        var cursor = ByteCursor(UnsafeRawBufferPointer(frame))
        let head = try? RequestHead(from: &cursor)
        let now = environment.loop.now
        var isPremature = false
        if let head, environment.lostBrokers.concern(head) {
            isPremature = environment.lostBrokers.delay(head, &order.pause, mayPause: !order.hasJustBegun) {
                [weak self] in
                self?.goOn()
            }
        }
        // A request that cannot be served waits for its turn too: the requests before it are completed first.
        switch order.judge(
            apiKey: head?.apiKey, isPremature: isPremature, waitingProduces: produces.count, now: now)
        {
        case .hold:
            if let hurry = busy.hurry { environment.loop.perform(hurry) }
            return .hold
        case .serve(let arrived): usage.times = RequestTimes(arrived: arrived, served: now)
        }
        let isProduce = head?.apiKey == ApiKey.produce.rawValue
        if !isProduce, frame.count >= MemoryReleaser.largeRequestBytes { environment.memory.release(after: connection) }
        if let head {
            server.serve(head, &cursor, frame, self)
            usage.rest()
        } else {
            warn(of: .unreadable("malformed header"))
            close("malformed header")
        }
        return order.holdsFrame ? .hold : .consumed
    }

    /// Starts measuring what the request uses of its client's quotas.
    func measure(_ head: RequestHead, bytes: Int) { usage.begin(head, bytes: bytes, identity.principal, quotas) }

    /// Returns a number for the request that is served now, one higher than that of the request before.
    func nextRequestNumber() -> UInt64 { order.takeNumber() }

    // MARK: Responses

    /// Writes the response to the oldest outstanding request.
    ///
    /// - Parameter throttle: the pause that other quotas than that of request time demand.
    package func respond(_ reply: Reply, _ response: some KafkaResponse, throttle: Throttle = Throttle()) {
        response.forEachError(in: reply.version) { requests.count($0, in: reply.key) }
        if usage.meter != nil || throttle.ms > 0 {
            var throttle = throttle
            usage.countTime(&throttle, quotas)
            let throttleMs = pause(throttle, after: reply.key)
            if throttleMs > 0, var throttled = response as? any ThrottledResponse {
                throttled.throttleTimeMs = throttleMs
                return write(reply, throttled)
            }
        }
        write(reply, response)
    }

    private func write(_ reply: Reply, _ response: some KafkaResponse) {
        write(reply) { (writer) throws(EncodeError) in
            let start = writer.count
            try response.encode(into: &writer, version: reply.version)
            if writer.count - start >= MemoryReleaser.largeResponseBytes {
                environment.memory.release(after: connection)
            }
        }
    }

    /// Writes a response whose body `encode` appends. Inlined, because otherwise a closure context would be allocated.
    @inline(__always)
    func write(_ reply: Reply, _ encode: (inout ByteWriter) throws(EncodeError) -> Void) {
        guard !isClosed else { return }
        do throws(EncodeError) {
            try connection.withOutput { (writer) throws(EncodeError) in
                let frame = ResponseFrame(reply, into: &writer)
                try encode(&writer)
                frame.end(in: &writer)
            }
        } catch {
            // Responses go out in the order of the requests, so without this one no later response can be sent.
            finish("the response to \(reply.key) version \(reply.version): \(error)")
        }
        if reply.key != .produce { requests.completed(reply.key, usage.times) }
    }

    /// Throttles the client for as long as its quotas demand (KIP-219). The response is sent at once and contains the
    /// pause. The connection is not read during the pause, in case the client ignores that field.
    ///
    /// - Returns: the pause in milliseconds.
    func pause(_ throttle: Throttle, after key: ApiKey) -> Int32 {
        guard let limit = throttle.key, throttle.ms > 0 else { return 0 }
        // The response has 32 bits for the pause.
        let ms = Int32(clamping: throttle.ms)
        let pause = Interval.milliseconds(Int64(ms))
        quotas.throttled(limit, ms: Int64(ms))
        requests.throttled(key, pause)
        connection.pauseReading(until: environment.loop.now + pause)
        return ms
    }

    /// Serves no further request of this connection until `finishBusy`.
    package func beginBusy() { order.begin() }

    /// Leaves the request that is being served in the connection. It is served again when the result is called.
    package func postpone(keeping checked: CheckedBatches? = nil) -> () -> Void {
        order.postpone(usage.times, keeping: checked)
        requests.forgetLastBegun()
        return finishBusy
    }

    package func finishBusy() {
        order.finish()
        busy = BusyRequest()
        goOn()
    }

    // MARK: Offset commits

    /// Returns a function that sends the response to an offset commit, behind those to earlier ones. Further commits may be served
    /// before it is called, so that they share a sync. No commit may be responded to in any other way.
    package func beginCommit<Response: KafkaResponse>(_ request: Request) -> (Response) -> Void {
        // Quotas measure one request at a time.
        let isLast = usage.meter != nil || request.body.count > RequestOrder.largestPipelinedCommit
        if isLast { beginBusy() }
        let (number, reply, ownUsage) = (order.commits.append(), request.reply, usage)
        return { [self] response in
            order.commits.finish(number) { session in
                if isLast {
                    session.respond(reply, response)
                    session.order.finish()
                } else {
                    let newestUsage = exchange(&session.usage, with: ownUsage)
                    session.respond(reply, response)
                    session.usage = newestUsage
                }
            }
            while let respond = order.commits.takeFinished() { respond(self) }
            goOn()
        }
    }

    // MARK: Produce

    func beginProduce(_ request: Request, timeout: Interval) -> PendingProduce {
        produces.make(request, usage.times, timeout: timeout)
    }

    /// Finishes a produce request with acks=0. If a batch failed, closes the connection: there is no response that could
    /// tell the client.
    func endWithoutResponse(_ pending: PendingProduce) {
        if pending.complete(), let error = pending.firstError { close("produce with acks=0 failed: \(error)") }
        pending.end()
    }

    /// Responds to a produce request if the outcome of every batch is known, and queues it until then otherwise.
    func enqueue(_ pending: PendingProduce) {
        if pending.unfinished == 0, produces.isEmpty || PlantedBug.responseOvertakesAnother.isOn {
            return write(pending)
        }
        produces.append()
        armTimeout()
    }

    /// Updates the outcome of one batch of a queued produce request.
    func changeProduce(_ token: AcknowledgementToken, _ body: (inout ProducedPartition) -> Void) {
        if produces.change(token, body) { sendFinishedResponses() }
    }

    private func sendFinishedResponses() {
        while let first = produces.takeFinished() { write(first) }
        goOn()
    }

    private func write(_ pending: PendingProduce) {
        guard pending.complete() else { return }
        pending.countErrors(in: requests)
        requests.completed(.produce, pending.times)
        let hints = pending.canNameLeaders ? leaderHints : nil
        write(pending.reply) { (output) throws(EncodeError) in try pending.encode(into: &output, hints) }
        pending.end()
    }

    package var leaderHints: LeaderHints {
        LeaderHints { [environment, listener = identity.listener] in environment.endpoint($0, listener) }
    }

    private func armTimeout() {
        guard produces.timer == nil, let deadline = produces.deadline else { return }
        // The timer is cancelled when the connection closes. A weak reference to an object makes its reference counting slower.
        produces.timer = environment.loop.schedule(at: deadline) { [unowned self] in
            produces.timer = nil
            produces.timeOut(at: environment.loop.now)
            sendFinishedResponses()
            armTimeout()
        }
    }

    private func goOn() {
        switch order.next(waitingProduces: produces.count) {
        case .nothing: break
        case .resume: connection.resume()
        case .close: connection.close(afterFlush: true)
        }
    }

    // MARK: The end

    package func inputEnded(_ connection: Connection) {
        if case .invalidFrameLength(let length) = connection.closeReason {
            // Only `SaslAuthenticator` gives a connection a limit of its own.
            let isLoggingIn = connection.maximumFrameSize != connection.options.maximumFrameSize
            warn(of: UnsupportedFeature(frameLength: length, isLoggingIn: isLoggingIn))
        }
        order.inputEnded()
        goOn()
    }

    /// Stops reading requests, and closes the connection once the earlier requests have their responses.
    package func close(_ reason: String) {
        guard produces.count + order.commits.count > 0 else { return finish(reason) }
        environment.log.debug(
            "taking no more requests", metadata: ["peer": "\(connection.peer)", "reason": "\(reason)"])
        order.inputEnded()
        connection.stopReceiving()
    }

    /// Closes the connection once the responses written so far are sent.
    private func finish(_ reason: String) {
        guard !isClosed else { return }
        environment.log.debug("closing connection", metadata: ["peer": "\(connection.peer)", "reason": "\(reason)"])
        isClosed = true
        connection.close(afterFlush: true)
    }

    /// Closes the connection at once, because half a response may have been written.
    func abort(_ reason: String) {
        guard !isClosed else { return }
        environment.log.warning(
            "closing connection in the middle of a response",
            metadata: ["peer": "\(connection.peer)", "reason": "\(reason)"])
        isClosed = true
        connection.close(afterFlush: false)
    }

    package func closed(_ reason: CloseReason) {
        isClosed = true
        if let timer = produces.timer { environment.loop.cancel(timer) }
        busy.cancel?()
        busy = BusyRequest()
        produces.removeAll()
        for observer in environment.closeObservers { observer(self) }
    }
}
