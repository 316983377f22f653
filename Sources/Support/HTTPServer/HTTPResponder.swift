import CMartletMicrohttpd
import MartletRuntime
import Synchronization

/// Accepts the response to one request, at once or later, from any thread. Until then the connection is suspended, and
/// the server handles other connections. If a responder is released without a response, the request is refused with
/// status 500.
public final class HTTPResponder: Sendable {
    private let exchange: Exchange
    private let core: ServerCore

    init(_ exchange: Exchange, core: ServerCore) {
        self.exchange = exchange
        self.core = core
    }

    deinit { exchange.respond(.text("No response was given.\n", status: .internalServerError)) }

    /// Responds to the request. Returns false if the response comes too late, because there was another one or the server
    /// stops.
    ///
    /// - Parameter completion: is called once, on any thread, with whether all of this response was written to the socket.
    @discardableResult
    public func respond(_ response: HTTPResponse, completion: (@Sendable (_ wasSent: Bool) -> Void)? = nil) -> Bool {
        exchange.respond(response, completion: completion)
    }

    /// Counts memory for a response that is being made and can be shortened, before the response grows to `bytes`.
    ///
    /// - Returns: false if there is no room. There always is for a small response, and for what was reserved before.
    public func reserveMemory(bytes: Int) -> Bool { core.reserve(bytes: bytes, for: exchange) }

    /// Counts memory for a response that cannot be shortened, before it is made. Its size is estimated from the last responses
    /// for the same method and path.
    ///
    /// - Returns: false if there is no room. The request has got status 503 then.
    public func reserveUsualMemoryOrRefuse() -> Bool {
        let isReserved = reserveMemory(bytes: core.usualResponseBytes(of: exchange))
        if !isReserved { respond(core.refuseForLackOfMemory(exchange)) }
        return isReserved
    }

    /// Whether the request has no response yet, and its client has not closed its side of the connection.
    public var isAwaited: Bool { exchange.isAwaited }
}

/// A request that was given to a handler: *awaited* until the handler has returned → *suspended* until there is an
/// `respond` → *responded* until the server's thread sends the response → *sent* → *ended*.
final class Exchange: Sendable {
    typealias Completion = @Sendable (_ wasSent: Bool) -> Void

    private enum State {
        case awaited
        case suspended(LibraryConnection)
        case responded(HTTPResponse, Completion?)
        case sent(HTTPResponse.Body, Completion?)
        case ended
    }

    let resource: ResponseSizes.Resource
    let peer: SocketAddress?
    private let state = Mutex(State.awaited)
    /// The socket. The library closes it only after the exchange has ended.
    private let descriptor: Int32

    init(descriptor: Int32, resource: ResponseSizes.Resource, peer: SocketAddress?) {
        self.descriptor = descriptor
        self.resource = resource
        self.peer = peer
    }

    var isAwaited: Bool {
        state.withLock { state in
            switch state {
            case .awaited, .suspended: !martlet_http_peer_has_closed(descriptor)
            case .responded, .sent, .ended: false
            }
        }
    }

    @discardableResult
    func respond(_ response: HTTPResponse, completion: Completion? = nil) -> Bool {
        let isTaken = state.withLock { (state) -> Bool in
            switch state {
            case .awaited: state = .responded(response, completion)
            case .suspended(let connection):
                state = .responded(response, completion)
                connection.resume()
            case .responded, .sent, .ended: return false
            }
            return true
        }
        if !isTaken {
            response.body.close()
            completion?(false)
        }
        return isTaken
    }

    /// Returns the response. If there is none yet, returns nil and suspends the connection until there is one.
    func popResponse(orSuspend connection: LibraryConnection) -> HTTPResponse? {
        state.withLock { state in
            switch state {
            case .responded(let response, let completion):
                // Only a stream is needed again; the library has a copy of bytes.
                if case .stream = response.body {
                    state = .sent(response.body, completion)
                } else {
                    state = .sent(.bytes([]), completion)
                }
                return response
            case .awaited:
                connection.suspend()
                state = .suspended(connection)
                return nil
            case .suspended, .sent, .ended:
                preconditionFailure("a suspended or finished connection does not ask for its response")
            }
        }
    }

    /// Ends the exchange because the server stops: a waiting request is refused with status 503, and a stream is cut
    /// off.
    func cancel() {
        respond(.text("The server is stopping.\n", status: .serviceUnavailable))
        let body = state.withLock { (state) -> HTTPResponse.Body? in
            if case .sent(let body, _) = state { body } else { nil }
        }
        body?.close()
    }

    /// Ends the exchange, because the connection has completed the request. The connection is not resumed after this.
    func end(wasSent: Bool) {
        let last = state.withLock { exchange(&$0, with: .ended) }
        switch last {
        case .sent(let body, let completion):
            body.close()
            completion?(wasSent)
        case .responded(let response, let completion):
            response.body.close()
            completion?(false)
        case .awaited, .suspended, .ended: break
        }
    }
}

extension HTTPResponse.Body {
    fileprivate func close() {
        if case .stream(let stream) = self { stream.close() }
    }
}
