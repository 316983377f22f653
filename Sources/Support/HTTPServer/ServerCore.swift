import CMartletMicrohttpd
import MartletLogging
import MartletRuntime
import Synchronization

/// The state that the threads of a server share with the threads that start and stop it.
final class ServerCore: Sendable {
    let routes: HTTPRoutes
    let limits: HTTPLimits
    let log: Logger
    private let certificate: HTTPCertificate.Source?

    private struct State {
        var isStopping = false
        var connections = ConnectionTable()
        var shownCertificates: [LibraryConnection: HTTPCertificate] = [:]
        /// The requests that handlers have, or whose responses are being sent.
        var exchanges: [ObjectIdentifier: Exchange] = [:]
        var statistics = HTTPStatistics()
        var unsentBytes = 0
        var bodyBytes = 0
        /// Signalled when the last exchange has ended.
        var idle: Rendezvous<Void>?
    }

    private let state = Mutex(State())

    init(routes: HTTPRoutes, limits: HTTPLimits, certificate: HTTPCertificate.Source?, log: Logger) {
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

    /// Counts the body of a large response, until `release`. Returns false if there are too many already.
    func reserve(_ bytes: Int) -> Bool {
        state.withLock { state in
            guard state.unsentBytes <= limits.unsentBytes else { return false }
            state.unsentBytes += bytes
            return true
        }
    }

    func release(_ bytes: Int) { state.withLock { $0.unsentBytes -= bytes } }

    /// Counts bytes of a request's body, or with a negative number gives them back. Returns false if there are too many.
    @discardableResult
    func holdBody(_ bytes: Int) -> Bool {
        state.withLock { state in
            state.bodyBytes += bytes
            return state.bodyBytes <= limits.bodyBytes
        }
    }

    // MARK: Connections

    /// Whether a new connection is accepted. If there are too many, the one that has been without a request for longest
    /// is closed for it. If all have a request, the new one is refused.
    func admits() -> Bool {
        let (isAdmitted, victim) = state.withLock { (state) -> (Bool, Int32?) in
            guard state.connections.count >= limits.connections else { return (true, nil) }
            guard let victim = state.connections.removeIdlest() else {
                state.statistics.refusedConnections += 1
                return (false, nil)
            }
            return (true, victim)
        }
        if let victim { martlet_http_shut(victim) }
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
            return true
        }
    }

    func ended(_ exchange: Exchange) {
        let idle = state.withLock { (state) -> Rendezvous<Void>? in
            state.exchanges.removeValue(forKey: ObjectIdentifier(exchange))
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
    /// Connections that were refused because there were too many.
    public var refusedConnections = 0
}

/// The open connections, and since when each of them has been idle.
struct ConnectionTable {
    private struct Entry {
        let descriptor: Int32
        /// The number of the event that made the connection idle; nil while it has a request.
        var restingSince: UInt64?
    }

    private var entries: [LibraryConnection: Entry] = [:]
    private var clock: UInt64 = 0

    var count: Int { entries.count }

    mutating func open(_ connection: LibraryConnection, descriptor: Int32) {
        clock += 1
        entries[connection] = Entry(descriptor: descriptor, restingSince: clock)
    }

    mutating func close(_ connection: LibraryConnection) { entries.removeValue(forKey: connection) }

    mutating func mark(_ connection: LibraryConnection, isAtWork: Bool) {
        clock += 1
        entries[connection]?.restingSince = isAtWork ? nil : clock
    }

    /// Removes the connection that has been without a request for longest, and returns its socket. Returns nil if all
    /// connections have a request.
    mutating func removeIdlest() -> Int32? {
        let resting = entries.filter { $0.value.restingSince != nil }
        guard let victim = resting.min(by: { ($0.value.restingSince ?? 0) < ($1.value.restingSince ?? 0) }) else {
            return nil
        }
        entries.removeValue(forKey: victim.key)
        return victim.value.descriptor
    }
}
