import MartletBytes
import MartletKafkaProtocol
import MartletNetworking

/// A connection to a broker: connects on demand, backs off after failures, and times out requests.
package final class BrokerConnection {
    private enum Link {
        case none
        case connecting(any ClientLink)
        case open(any ClientLink)
        /// The last attempt failed; the next is made when this timer fires.
        case backingOff(ClientTimer)
        case shut
    }

    package struct Configuration: Sendable {
        package var clientId: String
        package var connectTimeout = Interval.seconds(10)
        package var reconnectBackoff = Interval.milliseconds(50)
        package var reconnectBackoffMaximum = Interval.seconds(1)
        /// Larger frames end the connection.
        package var maximumResponseSize = 256 << 20
        /// Whether a lost connection is made again although nothing is to be sent.
        package var staysConnected = false

        package init(clientId: String) { self.clientId = clientId }
    }

    package let endpoint: BrokerAddress
    private let loop: any ClientLoop
    private let configuration: Configuration
    private var channel: RequestChannel
    private var link = Link.none
    private var backoff: Backoff
    private var generator: SeededGenerator
    /// Why the last connection could not be made or broke.
    private var lastFailure: String?
    /// Whether the last connection never became ready, or ended with a time-out.
    package private(set) var hasFailed = false
    /// When the last frame came, or the wait for one began.
    private var waitingSince: MonotonicTime
    private var deadline: (timer: ClientTimer, at: MonotonicTime)?
    /// Called when the connection could not be made or broke.
    package var onDisconnect: ((_ reason: String) -> Void)?
    /// Called when a certificate, the login or the security protocol is wrong, before the requests fail.
    package var onRefusal: ((_ reason: String) -> Void)?
    /// Called when another broker than the expected one was reached, after the requests have failed.
    package var onMisrouted: (() -> Void)?
    /// Called when the connection is ready for requests.
    package var onReady: (() -> Void)?
    /// Called when the connection could not be made or broke while requests were pending.
    package var onRequestsLost: ((_ reason: String) -> Void)?

    /// - Parameters:
    ///   - broker: if another broker is reached, the connection fails before any request is sent, and the next attempt looks up
    ///     the name again. With nil any broker will do.
    ///   - seed: for the randomness of waits.
    package init(
        endpoint: BrokerAddress, expecting broker: BrokerIdentity? = nil, loop: any ClientLoop,
        configuration: Configuration, seed: UInt64
    ) {
        self.endpoint = endpoint
        self.loop = loop
        self.configuration = configuration
        channel = RequestChannel(clientId: configuration.clientId, expecting: broker)
        backoff = Backoff(initial: configuration.reconnectBackoff, maximum: configuration.reconnectBackoffMaximum)
        generator = SeededGenerator(seed: seed)
        waitingSince = loop.now
    }

    /// How good a choice it is for a request that any broker can serve; less is better.
    package var rank: Int {
        switch link {
        case .open: channel.state == .ready ? 0 : 1
        case .connecting: 1
        case .none: 2
        case .backingOff: 3
        case .shut: 4
        }
    }

    /// Whether a request would be sent at once.
    package var isReady: Bool { rank == 0 }

    package var load: Int { channel.load }

    /// The incomplete requests. They were sent if the connection is ready.
    package var requests: [OutgoingRequest] { channel.requests }

    /// For how long the next response, or the end of the handshake, has been due.
    package var silence: Interval {
        isWaiting ? max(loop.now - waitingSince - channel.maximumWait, .zero) : .zero
    }

    private var isWaiting: Bool { channel.load > 0 || rank == 1 }

    /// Fails the chosen requests with `timedOut`, and returns them. The connection stays, so the broker gets later requests
    /// after those that were sent.
    ///
    /// - Parameter isChosen: must not use this connection.
    package func abandonRequests(where isChosen: (OutgoingRequest) -> Bool) -> [OutgoingRequest] {
        let abandoned = channel.abandon(where: isChosen)
        finish(abandoned, RequestError(.timedOut, "\(endpoint): no response, and another broker has taken over"))
        return abandoned.sent + abandoned.unsent
    }

    package func send(_ request: OutgoingRequest) {
        if !isWaiting { waitingSince = loop.now }
        switch link {
        case .shut:
            request.complete(.failure(RequestError(.closed, "the connection was shut")))
            return
        case .none: connect()
        case .connecting, .open, .backingOff: break
        }
        var writer = ByteWriter(capacity: 512)
        if let error = channel.send(request, into: &writer) {
            request.complete(.failure(error))
            return
        }
        transmit(writer)
        armDeadline()
        finishWithoutResponse()
    }

    /// Connects now, and not only when there is something to send.
    package func open() { if case .none = link { connect() } }

    /// Closes permanently; outstanding requests end with `closed`.
    package func shut() {
        disconnect()
        link = .shut
        finish(channel.closed(), RequestError(.closed, "the connection was shut"))
    }

    private func connect() {
        link = .connecting(
            loop.connect(
                to: endpoint, timeout: configuration.connectTimeout,
                maximumFrameSize: configuration.maximumResponseSize, handler: self))
    }

    private func transmit(_ writer: consuming ByteWriter) {
        guard writer.count > 0 else { return }
        let frames = channel.takeFrames(writer)
        if case .open(let open) = link { open.send(frames) }
    }

    private func disconnect() {
        if let deadline { loop.cancel(deadline.timer) }
        deadline = nil
        switch link {
        case .connecting(let connection), .open(let connection): connection.close()
        case .backingOff(let timer): loop.cancel(timer)
        case .none, .shut: break
        }
        link = .none
    }

    /// Gives up the connection, and every request on it.
    private func fail(_ code: RequestError.Code, _ reason: String) {
        disconnect()
        lastFailure = reason
        hasFailed = channel.state != .ready || code == .timedOut
        let wait = backoff.next(using: &generator)
        link = .backingOff(
            loop.schedule(after: wait) { [weak self] in
                guard let self, case .backingOff = link else { return }
                link = .none
                if channel.load > 0 || configuration.staysConnected { connect() }
            })
        let lost = channel.closed()
        finish(lost, RequestError(code, "\(endpoint): \(reason)"))
        if !lost.sent.isEmpty || !lost.unsent.isEmpty { onRequestsLost?(reason) }
        onDisconnect?(reason)
    }

    private func finish(_ requests: [OutgoingRequest], _ error: RequestError) {
        for request in requests { request.complete(.failure(error)) }
    }

    private func finish(_ requests: (sent: [OutgoingRequest], unsent: [OutgoingRequest]), _ error: RequestError) {
        finish(requests.sent, error.inDoubt)
        finish(requests.unsent, error)
    }

    /// Without a response to wait for, having been written is all that can be known.
    private func finishWithoutResponse() {
        for request in channel.takeWithoutResponse() {
            request.complete(
                .success(
                    ReceivedResponse(version: -1, mutableBody: UnsafeMutableRawBufferPointer(start: nil, count: 0))))
        }
    }

    private func armDeadline() {
        guard let next = channel.nextDeadline else { return }
        if let deadline {
            // A timer that fires too early looks again; only one that is too late has to be replaced.
            if deadline.at <= next { return }
            loop.cancel(deadline.timer)
        }
        let timer = loop.schedule(after: next - loop.now) { [weak self] in self?.deadlineReached() }
        deadline = (timer, next)
    }

    private func deadlineReached() {
        deadline = nil
        let expired = channel.takeExpired(loop.now)
        finish(expired, RequestError(.timedOut, "\(endpoint): \(lastFailure ?? "no connection in time")"))
        let isStuck = !expired.isEmpty && channel.state != .ready && channel.state != .connecting
        if channel.isOverdue(loop.now) || isStuck {
            fail(.timedOut, "no response in time")
        } else {
            armDeadline()
        }
    }
}

extension BrokerConnection: ClientLinkHandler {
    package func linkOpened() {
        guard case .connecting(let connection) = link else { return }
        link = .open(connection)
        var writer = ByteWriter()
        channel.opened(into: &writer)
        transmit(writer)
    }

    package func linkReceived(_ frame: UnsafeMutableRawBufferPointer) {
        guard case .open = link else { return }
        waitingSince = loop.now
        var writer = ByteWriter()
        let arrival = channel.received(frame, into: &writer)
        transmit(writer)
        switch arrival {
        case .response(let request, let response):
            backoff.reset()
            lastFailure = nil
            request.complete(.success(response))
        case .negotiated(let refused):
            if channel.state == .ready { hasFailed = false }
            for (request, error) in refused { request.complete(.failure(error)) }
            finishWithoutResponse()
            if channel.state == .ready { onReady?() }
        case .violation(let reason):
            fail(.disconnected, reason)
        case .misrouted(let expected):
            fail(.disconnected, "the address leads to another broker than \(expected)")
            onMisrouted?()
        }
    }

    package func linkRefused(_ reason: String) {
        onRefusal?(reason)
        if case .shut = link { return }
        fail(.refused, reason)
    }

    package func linkClosed(_ reason: String) {
        switch link {
        case .connecting: fail(.disconnected, "cannot connect: \(reason)")
        case .open: fail(.disconnected, "the connection broke: \(reason)")
        case .none, .backingOff, .shut: break
        }
    }
}
