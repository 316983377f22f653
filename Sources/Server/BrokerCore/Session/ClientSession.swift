import MartletBugInjection
import MartletBytes
import MartletFiles
import MartletKafkaProtocol
import MartletLogging
import MartletPartitions
import MartletReplication
import MartletRuntime
import MartletTLS

/// Serves the requests that sessions read from their connections.
protocol RequestServer: AnyObject {
    /// Serves one request whose turn has come.
    ///
    /// - Parameters:
    ///   - cursor: stands after the header fields that all versions have.
    ///   - frame: the whole request, valid until the end of the tick.
    func serve(
        _ head: RequestHead, cursor: inout ByteCursor, frame: UnsafeMutableRawBufferPointer,
        session: ClientSession
    )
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
    var seat = ConnectionSeat.client
    /// nil until the first request after the login.
    var peerKind: PeerKind? {
        didSet {
            connection.isExemptFromBudget = peerKind == .broker
            connection.takesTurns = peerKind != .broker
        }
    }
    var order = RequestOrder()
    private(set) var produces = ProduceQueue()
    var usage = ClientUsage()
    var counters: ClientCounters
    /// When the client's next telemetry request is due, in milliseconds since 1970; nil if it has sent none.
    package var telemetryDueMs: Int64?
    var recentTopics = RecentTopics()
    var fetchPace = FetchPace()
    var busy = BusyRequest()
    /// The produce request whose frame the connection holds between two of its turns.
    var postponedProduce: SlowProduce?
    /// The result of trying the TLS settings of a postponed request, until that is served again.
    package var tlsTrial: Result<Void, TLSError>?
    /// The host that was last advertised to this client, and why the client will not reach it, if so.
    var advertised: (host: String, mistake: AdvertisingMistake?)?

    init(
        _ environment: SessionEnvironment, server: any RequestServer, connection: Connection,
        identity: SessionIdentity
    ) {
        self.environment = environment
        requests = environment.requests
        quotas = environment.quotas
        self.server = server
        self.connection = connection
        self.identity = identity
        counters = ClientCounters(now: environment.loop.now)
        connection.takesTurns = true
    }

    // MARK: Requests

    package func received(_ frame: UnsafeMutableRawBufferPointer) -> FrameDisposition {
        var cursor = ByteCursor(UnsafeRawBufferPointer(frame))
        let head = try? RequestHead(from: &cursor)
        let now = environment.loop.now
        var isDelayed = false
        if let head, environment.lostBrokers.mayDelay(head) {
            isDelayed = environment.lostBrokers.delayIfNeeded(
                head, until: &order.metadataDelayEnd, isNewConnection: order.hasJustBegun,
                resume: { [weak self] in self?.resumeOrClose() })
        }
        // A request that cannot be served waits for its turn too: the requests before it are completed first.
        let verdict = order.admit(apiKey: head?.apiKey, isDelayed: isDelayed, waitingProduces: produces.count, now: now)
        switch verdict {
        case .hold:
            if let hurry = busy.hurry { environment.loop.perform(hurry) }
            return .hold
        case .serve(let arrived): usage.times = RequestTimes(arrived: arrived, served: now)
        }
        let isProduce = head?.apiKey == ApiKey.produce.rawValue
        if !isProduce, frame.count >= MemoryReleaser.largeRequestBytes { environment.memory.release(after: connection) }
        if let head {
            server.serve(head, cursor: &cursor, frame: frame, session: self)
            usage.pauseTiming()
        } else {
            warn(of: .unreadable("malformed header"))
            close("malformed header")
        }
        return order.holdsFrame ? .hold : .consumed
    }

    /// Starts measuring what the request uses of its client's quotas.
    func measure(_ head: RequestHead, bytes: Int) {
        usage.begin(head, bytes: bytes, access: identity.access, quotas: quotas)
    }

    /// Returns a number for the request that is served now, one higher than that of the request before.
    func nextRequestNumber() -> UInt64 { order.takeNumber() }

    // MARK: Responses

    /// Writes the response to the oldest outstanding request.
    ///
    /// - Parameter throttle: the pause that other quotas than that of request time demand.
    package func respond(to reply: Reply, with response: some KafkaResponse, throttle: Throttle = Throttle()) {
        var violatesPolicy = false
        response.forEachError(in: reply.version) { error in
            count(error, in: reply.key)
            if error == .policyViolation { violatesPolicy = true }
        }
        if violatesPolicy, let refusal = RefusedWrite(policyViolationIn: reply) { report(refusal) }
        if usage.meter != nil || throttle.ms > 0 {
            var throttle = throttle
            usage.countTime(into: &throttle, quotas: quotas)
            let throttleMs = pause(throttle, after: reply.key)
            if throttleMs > 0, var throttled = response as? any ThrottledResponse {
                throttled.throttleTimeMs = throttleMs
                write(reply, throttled)
                return
            }
        }
        write(reply, response)
    }

    /// Counts an error code of a response in the broker's metrics and for this connection.
    @inline(__always)
    func count(_ error: ErrorCode, in key: ApiKey) {
        requests.count(error, in: key)
        counters.count(error)
    }

    private func write(_ reply: Reply, _ response: some KafkaResponse) {
        write(reply) { (writer) throws(EncodeError) in
            let start = writer.count
            try response.encode(into: &writer, version: reply.version)
            environment.responseSizes.record(bytes: writer.count - start, of: reply.key)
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
        guard reply.key != .produce else { return }
        connection.releaseOutputMemory()
        requests.completed(reply.key, times: usage.times)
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
        requests.throttled(key, for: pause)
        counters.countPause(ms: ms)
        connection.pauseReading(until: environment.loop.now + pause)
        return ms
    }

    /// Serves no further request of this connection until `finishBusy`.
    package func beginBusy() { order.begin() }

    /// Leaves the request that is being served in the connection. It is served again when the result is called.
    package func postpone() -> () -> Void {
        order.postpone(arrived: usage.times.arrived)
        requests.forgetLastBegun()
        return finishBusy
    }

    /// Lets the connection's next request be served.
    package func finishBusy() {
        order.finish()
        busy = BusyRequest()
        resumeOrClose()
    }

    // MARK: Offset commits

    /// Returns a function that sends the response to an offset commit, behind those to earlier ones. Further commits
    /// may be served before it is called, so that they share a sync. No commit may be responded to in any other way.
    package func beginCommit<Response: KafkaResponse>(_ request: Request) -> (Response) -> Void {
        // Quotas measure one request at a time.
        let isLast = usage.meter != nil || request.body.count > RequestOrder.largestPipelinedCommit
        if isLast { beginBusy() }
        let number = order.commits.append()
        let reply = request.reply
        let ownUsage = usage
        return { [self] response in
            order.commits.finish(number) { session in
                if isLast {
                    session.respond(to: reply, with: response)
                    session.order.finish()
                } else {
                    // `usage` may describe a later commit by now, but the response is counted with this one's times.
                    let newestUsage = session.usage
                    session.usage = ownUsage
                    session.respond(to: reply, with: response)
                    session.usage = newestUsage
                }
            }
            while let respond = order.commits.takeFinished() { respond(self) }
            resumeOrClose()
        }
    }

    // MARK: Produce

    /// Returns an empty object for the produce request that is being served.
    @inline(__always)
    func beginProduce(_ request: Request, timeout: Interval) -> PendingProduce {
        produces.make(request, times: usage.times, timeout: timeout)
    }

    /// Takes over a produce request whose batches are appended, and completes it when their outcomes are known.
    @inline(__always)
    func awaitOutcomes(of pending: PendingProduce) {
        if pending.acks == 0 {
            endWithoutResponse(pending)
        } else {
            enqueue(pending)
        }
    }

    /// Finishes a produce request with acks=0. If a batch failed, closes the connection: there is no response that
    /// could tell the client.
    private func endWithoutResponse(_ pending: PendingProduce) {
        let completed = pending.complete()
        if completed == .wholeRequest, let error = pending.firstError {
            pending.reportRefusals(on: self)
            close("produce with acks=0 failed: \(error)")
        }
        pending.end()
    }

    /// Responds to a produce request if the outcome of every batch is known, and queues it until then otherwise.
    @inline(__always)
    private func enqueue(_ pending: PendingProduce) {
        if pending.unfinished == 0, produces.isEmpty || PlantedBug.responseOvertakesAnother.isOn {
            write(pending)
            return
        }
        produces.append()
        armTimeout()
    }

    /// Updates the outcome of one batch of a queued produce request.
    @inline(__always)
    func changeProduce(_ token: AcknowledgementToken, by body: (inout ProducedPartition) -> Void) {
        let isFinished = produces.change(token, by: body)
        if isFinished { sendFinishedResponses() }
    }

    private func sendFinishedResponses() {
        while let first = produces.takeFinished() { write(first) }
        resumeOrClose()
    }

    private func write(_ pending: PendingProduce) {
        let completed = pending.complete()
        guard completed == .wholeRequest else { return }
        pending.countErrors(on: self)
        requests.completed(.produce, times: pending.times)
        let hints = pending.canNameLeaders ? leaderHints : nil
        write(pending.reply) { (output) throws(EncodeError) in try pending.encode(into: &output, hints: hints) }
        pending.end()
    }

    package var leaderHints: LeaderHints {
        LeaderHints { [environment, listener = identity.listener] in environment.endpoint($0, listener) }
    }

    /// Sets the timer for the oldest produce request, unless it is set. It stays set when that request completes, so
    /// that a steady producer does not need a timer for each request.
    private func armTimeout() {
        guard produces.timer == nil, let deadline = produces.deadline else { return }
        // The timer is cancelled when the connection closes. A weak reference to an object makes its reference counting
        // slower.
        produces.timer = environment.loop.schedule(at: deadline) { [unowned self] in
            produces.timer = nil
            produces.timeOut(at: environment.loop.now)
            sendFinishedResponses()
            armTimeout()
        }
    }

    /// Has a held frame delivered again, or closes a connection that has ended, unless a request is in the way.
    private func resumeOrClose() {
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
            let feature = UnsupportedFeature(frameLength: length, isLoggingIn: isLoggingIn)
            warn(of: feature)
            // The frame is not read, so its API is unknown. An earlier request shows that the peer is a Kafka client
            // and no port scanner, and only a producer has reason to send so much.
            if case .longRequest = feature, usage.activity.requests > 0 {
                let reason = "a request of \(length) bytes is larger than socket.request.max.bytes"
                report(RefusedWrite(topic: nil, error: .messageTooLarge, reason: reason))
            }
        }
        order.inputEnded()
        resumeOrClose()
    }

    /// Stops reading requests, and closes the connection once the earlier requests have their responses.
    package func close(_ reason: String) {
        guard produces.count + order.commits.count > 0 else {
            finish(reason)
            return
        }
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
        for pending in produces.all { pending.reportRefusals(on: self) }
        produces.removeAll()
        if !usage.activity.writes.isEmpty { environment.refusedWrites.producerClosed(self) }
        for observer in environment.closeObservers { observer(self) }
    }
}
