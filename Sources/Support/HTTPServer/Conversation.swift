import CMartletMicrohttpd
import MartletRuntime

/// The receipt of one request, on the server's thread.
///
/// *begun* with the request line → *receiving* from the headers to the end of the body → *dispatched* to a handler. A
/// request can be *refused* in each of these states.
final class Conversation {
    private enum State {
        case begun
        case receiving(HTTPRoute, HTTPMethod, RequestTarget, HTTPHeaders, parameters: [String: String])
        case dispatched(Exchange)
        case refused
    }

    /// How many bytes beyond the limit of a body are still read, so that the request can get a response.
    private static let maximumOverflow = 16 << 20

    private let core: ServerCore
    private let target: String
    private let beginning = MonotonicTime.current()
    private var state = State.begun
    private var body: [UInt8] = []
    private var isTooLarge = false
    private var overflow = 0
    /// Whether a refusal was sent in place of the handler's response.
    private var isResponseReplaced = false
    private var connection: LibraryConnection?

    init(core: ServerCore, target: String) {
        self.core = core
        self.target = target
    }

    /// Handles the next bytes of the request. Returns false to break the connection.
    func received(_ bytes: UnsafeRawBufferPointer, method: String, _ connection: LibraryConnection) -> Bool {
        switch state {
        case .begun:
            self.connection = connection
            // Until its request is whole the connection may have to be closed for a new one, after those that were idle longer.
            core.isAtWork(connection, false)
            return begin(method, connection)
        case .receiving(let route, let method, let target, let headers, let parameters):
            if bytes.isEmpty {
                guard !isTooLarge else { return refuse(.contentTooLarge, connection) }
                var request = HTTPRequest(
                    method: method, target: target, headers: headers, body: body, parameters: parameters)
                request.peer = connection.peer
                request.isSecure = connection.isSecure
                return dispatch(request, to: route, connection)
            }
            return append(bytes, limit: route.maximumBodyBytes, from: connection)
        case .dispatched(let exchange): return sendResponse(of: exchange, connection)
        case .refused: return true
        }
    }

    private func begin(_ method: String, _ connection: LibraryConnection) -> Bool {
        guard let method = HTTPMethod(rawValue: method) else { return refuse(.notImplemented, connection) }
        guard let target = RequestTarget(target) else { return refuse(.badRequest, connection) }
        switch core.routes.match(method, target.segments) {
        case .notFound: return refuse(.notFound, connection)
        case .methodNotAllowed(let methods):
            let allowed = methods.map(\.rawValue).joined(separator: ", ")
            return refuse(.methodNotAllowed, connection, [("Allow", allowed)])
        case .route(let route, let parameters):
            let headers = connection.headers
            if let length = headers["Content-Length"].flatMap({ UInt64($0) }), length > UInt64(route.maximumBodyBytes) {
                // Many clients read no response before they have sent everything, so the routes' own response waits for that.
                isTooLarge = core.routes.bodyTooLarge != nil && length <= Conversation.maximumOverflow
                if !isTooLarge { return refuse(.contentTooLarge, connection) }
            }
            state = .receiving(route, method, target, headers, parameters: parameters)
            return true
        }
    }

    /// Adds bytes to the body. A body beyond the limit is read and dropped, since the response can only be sent after its
    /// end. Returns false if the body takes too long, or is far too large.
    private func append(_ bytes: UnsafeRawBufferPointer, limit: Int, from connection: LibraryConnection) -> Bool {
        guard MonotonicTime.current() - beginning < core.limits.bodyTimeout else { return false }
        if isTooLarge || bytes.count > limit - body.count {
            isTooLarge = true
            core.releaseMemory(of: connection)
            body = []
            overflow += bytes.count
            return overflow <= Conversation.maximumOverflow
        }
        body.append(contentsOf: bytes)
        let hasRoom = core.holdBody(bytes: bytes.count, of: connection)
        if hasRoom || body.count <= HTTPLimits.smallBodyBytes { return true }
        core.reportLackOfMemory(for: connection.peer)
        return false
    }

    private func dispatch(_ request: HTTPRequest, to route: HTTPRoute, _ connection: LibraryConnection) -> Bool {
        let resource = ResponseSizes.Resource(method: request.method, path: request.target.segments)
        let exchange = Exchange(descriptor: connection.descriptor, resource: resource, peer: request.peer)
        guard core.began(exchange) else { return refuse(.serviceUnavailable, connection) }
        state = .dispatched(exchange)
        core.isAtWork(connection, true)
        if !body.isEmpty { core.receivedWholeBody(of: connection) }
        route.handler(request, HTTPResponder(exchange, core: core))
        return sendResponse(of: exchange, connection)
    }

    private func sendResponse(of exchange: Exchange, _ connection: LibraryConnection) -> Bool {
        guard var response = exchange.popResponse(orSuspend: connection) else { return true }
        switch core.hold(response, of: exchange, on: connection) {
        case .small: break
        case .held:
            return connection.send(response, closing: core.isStopping) { [core] count in
                core.sent(bytes: count, to: connection)
            }
        case .lacksMemory:
            response = core.refuseForLackOfMemory(exchange)
            isResponseReplaced = true
        }
        return connection.send(response, closing: core.isStopping)
    }

    private func refuse(
        _ status: HTTPStatus, _ connection: LibraryConnection, _ headers: [(name: String, value: String)] = []
    ) -> Bool {
        state = .refused
        var response = core.routes.refusal(status, status.reason)
        if status == .contentTooLarge, let own = core.routes.bodyTooLarge { response = own }
        for line in headers { response.headers.add(line.name, line.value) }
        return connection.send(response, closing: core.isStopping)
    }

    /// - Parameter isComplete: whether a whole response was written to the socket.
    func ended(isComplete: Bool) {
        if let connection {
            core.releaseMemory(of: connection)
            core.isAtWork(connection, false)
        }
        guard case .dispatched(let exchange) = state else { return }
        exchange.end(wasSent: isComplete && !isResponseReplaced)
        core.ended(exchange)
    }
}

extension HTTPStatus {
    /// The reason of a refusal, for people.
    fileprivate var reason: String {
        switch self {
        case .badRequest: "The path or the query is malformed."
        case .notFound: "There is nothing at this path."
        case .methodNotAllowed: "This path does not support this method."
        case .contentTooLarge: "The body is too large."
        case .notImplemented: "The server does not support this method."
        case .serviceUnavailable: "The server is stopping."
        default: "The request was refused."
        }
    }
}
