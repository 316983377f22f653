import CMartletMicrohttpd
import MartletLogging
import MartletRuntime
import Synchronization

/// The state that the threads of a server share with the threads that start and stop it.
final class ServerCore: Sendable {
    let routes: HTTPRoutes
    let limits: HTTPLimits
    let log: Logger
    private let refusals: HTTPRefusals
    private let certificate: HTTPCertificate.Source?

    private struct State {
        var isStopping = false
        var connections = ConnectionTable()
        var shownCertificates: [LibraryConnection: HTTPCertificate] = [:]
        /// The requests that handlers have, or whose responses are being sent.
        var exchanges: [ObjectIdentifier: Exchange] = [:]
        var statistics = HTTPStatistics()
        var responses: HeldMemory<LibraryConnection>
        /// The bytes that are reserved in `responses`, for each exchange whose response is not being sent yet.
        var reservations: [ObjectIdentifier: Int] = [:]
        var responseSizes = ResponseSizes()
        var bodies: HeldMemory<LibraryConnection>
        /// Signalled when the last exchange has ended.
        var idle: Rendezvous<Void>?

        /// Returns the bytes that were reserved.
        @discardableResult
        mutating func endReservation(of exchange: Exchange) -> Int {
            let bytes = reservations.removeValue(forKey: ObjectIdentifier(exchange)) ?? 0
            responses.reservedBytes -= bytes
            return bytes
        }
    }

    enum ResponseMemory {
        /// The response does not count.
        case small
        case held
        case lacksMemory
    }

    private let state: Mutex<State>

    init(
        routes: HTTPRoutes, limits: HTTPLimits, refusals: HTTPRefusals, certificate: HTTPCertificate.Source?,
        log: Logger
    ) {
        let responses = HeldMemory<LibraryConnection>(limit: limits.unsentBytes, stallTimeout: limits.stallTimeout)
        let bodies = HeldMemory<LibraryConnection>(limit: limits.bodyBytes, stallTimeout: limits.stallTimeout)
        state = Mutex(State(responses: responses, bodies: bodies))
        self.refusals = refusals
        self.certificate = certificate
        self.routes = routes
        self.limits = limits
        self.log = log
    }

    var isStopping: Bool { state.withLock { $0.isStopping } }

    var statistics: HTTPStatistics {
        state.withLock { state in
            var statistics = state.statistics
            statistics.openConnections = state.connections.count
            return statistics
        }
    }

    // MARK: Memory

    /// Raises what is reserved for the response of an exchange to `bytes`. Returns false if there is no room.
    func reserve(bytes: Int, for exchange: Exchange) -> Bool {
        guard bytes > HTTPLimits.smallBodyBytes else { return true }
        return state.withLock { state in
            // Without an entry the request has had a response, and a further one would be dropped.
            guard let reserved = state.reservations[ObjectIdentifier(exchange)], bytes > reserved else { return true }
            let hasRoom = makeRoomForResponse(in: &state)
            guard hasRoom else { return false }
            state.reservations[ObjectIdentifier(exchange)] = bytes
            state.responses.reservedBytes += bytes - reserved
            return true
        }
    }

    func usualResponseBytes(of exchange: Exchange) -> Int {
        state.withLock { $0.responseSizes.estimate(for: exchange.resource) }
    }

    /// Counts the body of a large response in place of its reservation, until `releaseMemory`. One that has a reservation always gets
    /// its memory.
    func hold(_ response: HTTPResponse, of exchange: Exchange, on connection: LibraryConnection) -> ResponseMemory {
        state.withLock { state in
            let reservedBytes = state.endReservation(of: exchange)
            guard case .bytes(let body) = response.body else { return .small }
            if response.status == .ok { state.responseSizes.record(bytes: body.count, of: exchange.resource) }
            guard body.count > HTTPLimits.smallBodyBytes else { return .small }
            if reservedBytes == 0 {
                let hasRoom = makeRoomForResponse(in: &state)
                guard hasRoom else { return .lacksMemory }
            }
            state.responses.add(body.count, for: connection, now: .current())
            return .held
        }
    }

    /// Closes stalled connections if that is needed. Returns whether there is room then.
    private func makeRoomForResponse(in state: inout State) -> Bool {
        let stalled = state.responses.removeStalled(for: nil, now: .current())
        close(stalled, in: state.connections)
        return !state.responses.isExceeded
    }

    /// Reports the client, and returns its response.
    func refuseForLackOfMemory(_ exchange: Exchange) -> HTTPResponse {
        reportLackOfMemory(for: exchange.peer)
        return routes.refusal(.serviceUnavailable, "Too many large responses are being sent.")
    }

    func sent(bytes: Int, to connection: LibraryConnection) {
        let now = MonotonicTime.current()
        state.withLock { $0.responses.recordProgress(bytes, of: connection, now: now) }
    }

    /// Counts further bytes of a request's body, until `releaseMemory`. Returns false if there are too many.
    func holdBody(bytes: Int, of connection: LibraryConnection) -> Bool {
        let now = MonotonicTime.current()
        return state.withLock { state in
            state.bodies.add(bytes, for: connection, now: now)
            state.bodies.recordProgress(bytes, of: connection, now: now)
            let stalled = state.bodies.removeStalled(for: connection, now: now)
            close(stalled, in: state.connections)
            return !state.bodies.isExceeded
        }
    }

    func receivedWholeBody(of connection: LibraryConnection) { state.withLock { $0.bodies.stopWatching(connection) } }

    func releaseMemory(of connection: LibraryConnection) {
        state.withLock { state in
            state.bodies.release(connection)
            state.responses.release(connection)
        }
    }

    func reportLackOfMemory(for peer: SocketAddress?) { refusals.record(host: peer?.hostText ?? "", limit: .memory) }

    /// Called under the lock, so that no other thread has closed one of the sockets.
    private func close(_ stalled: [LibraryConnection], in connections: ConnectionTable) {
        for descriptor in stalled.compactMap(connections.descriptor) {
            reportLackOfMemory(for: SocketAddress.peer(of: descriptor))
            martlet_http_shut(descriptor)
        }
    }

    // MARK: Connections

    /// Whether a new connection is accepted. If there are too many, the one that has been without a request for longest
    /// is closed for it. If all have a request, the new one is refused.
    func admits(host: String) -> Bool {
        let (isAdmitted, victim) = state.withLock { (state) -> (Bool, Int32?) in
            guard state.connections.count >= limits.connections else { return (true, nil) }
            guard let victim = state.connections.removeIdlest() else { return (false, nil) }
            return (true, victim)
        }
        if let victim { martlet_http_shut(victim) }
        if !isAdmitted { refusals.record(host: canonicalHost(host), limit: .connections) }
        return isAdmitted
    }

    func opened(_ connection: LibraryConnection, descriptor: Int32) {
        let shown = connection.isSecure ? certificate?() : nil
        shown?.show(on: connection)
        state.withLock {
            $0.connections.open(connection, descriptor: descriptor)
            $0.shownCertificates[connection] = shown
        }
    }

    func closed(_ connection: LibraryConnection) {
        state.withLock {
            $0.connections.close(connection)
            $0.shownCertificates[connection] = nil
        }
    }

    func isAtWork(_ connection: LibraryConnection, _ isAtWork: Bool) {
        state.withLock { $0.connections.mark(connection, isAtWork: isAtWork) }
    }

    // MARK: Exchanges

    /// Counts a request that goes to its handler. Returns false if the server stops.
    func began(_ exchange: Exchange) -> Bool {
        state.withLock { state in
            guard !state.isStopping else { return false }
            state.statistics.requests += 1
            state.exchanges[ObjectIdentifier(exchange)] = exchange
            state.reservations[ObjectIdentifier(exchange)] = 0
            return true
        }
    }

    func ended(_ exchange: Exchange) {
        let idle = state.withLock { (state) -> Rendezvous<Void>? in
            state.exchanges.removeValue(forKey: ObjectIdentifier(exchange))
            state.endReservation(of: exchange)
            return state.exchanges.isEmpty ? state.idle : nil
        }
        idle?.put(())
    }

    /// Refuses requests from now on. Signals `idle` when the present ones are done.
    func beginStop(idle: Rendezvous<Void>) {
        let isIdle = state.withLock { (state) -> Bool in
            state.isStopping = true
            state.idle = idle
            return state.exchanges.isEmpty
        }
        if isIdle { idle.put(()) }
    }

    func cancelAll() {
        let exchanges = state.withLock { Array($0.exchanges.values) }
        for exchange in exchanges { exchange.cancel() }
    }
}

/// The counts of a server since its start.
public struct HTTPStatistics: Sendable {
    /// Requests that reached a handler.
    public var requests = 0
    public var openConnections = 0
}
