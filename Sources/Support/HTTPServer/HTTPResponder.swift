import Synchronization

/// Accepts the response to one request, at once or later, from any thread. Until then the connection is suspended, and
/// the server handles other connections. If a responder is released without a response, the request is refused with
/// status 500.
public final class HTTPResponder: Sendable {
    private let exchange: Exchange

    init(_ exchange: Exchange) { self.exchange = exchange }

    deinit { exchange.respond(.text("No response was given.\n", status: .internalServerError)) }

    /// Responds to the request. Returns false if the response comes too late, because there was another one or the server
    /// stops.
    @discardableResult
    public func respond(_ response: HTTPResponse) -> Bool { exchange.respond(response) }
}

/// A request that was given to a handler: *awaited* until the handler has returned → *suspended* until there is an
/// `respond` → *responded* until the server's thread sends the response → *sent* → *ended*.
final class Exchange: Sendable {
    private enum State {
        case awaited
        case suspended(LibraryConnection)
        case responded(HTTPResponse)
        case sent(HTTPResponse.Body)
        case ended
    }

    private let state = Mutex(State.awaited)

    @discardableResult
    func respond(_ response: HTTPResponse) -> Bool {
        let isTaken = state.withLock { (state) -> Bool in
            switch state {
            case .awaited: state = .responded(response)
            case .suspended(let connection):
                state = .responded(response)
                connection.resume()
            case .responded, .sent, .ended: return false
            }
            return true
        }
        if !isTaken { response.body.close() }
        return isTaken
    }

    /// Returns the response. If there is none yet, returns nil and suspends the connection until there is one.
    func popResponse(orSuspend connection: LibraryConnection) -> HTTPResponse? {
        state.withLock { state in
            switch state {
            case .responded(let response):
                // Only a stream is needed again; the library has a copy of bytes.
                if case .stream = response.body { state = .sent(response.body) } else { state = .sent(.bytes([])) }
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
            if case .sent(let body) = state { body } else { nil }
        }
        body?.close()
    }

    /// Ends the exchange, because the connection has completed the request. The connection is not resumed after this.
    func end() {
        let body = state.withLock { (state) -> HTTPResponse.Body? in
            defer { state = .ended }
            switch state {
            case .sent(let body): return body
            case .responded(let response): return response.body
            case .awaited, .suspended, .ended: return nil
            }
        }
        body?.close()
    }
}

extension HTTPResponse.Body {
    fileprivate func close() {
        if case .stream(let stream) = self { stream.close() }
    }
}
