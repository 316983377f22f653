import Synchronization

/// Looks up the names of hosts for outgoing connections, without blocking an event loop or a thread of a pool.
///
/// Each new connection gets a new lookup, because a restarted container has a new address at once. But if the name servers are slow
/// or fail, the connection is made to the addresses that the name had last, as in RFC 8767. Without that:
///
/// 1. The first of two name servers is down, so each lookup takes five seconds.
/// 2. etcd closes a broker's connection.
/// 3. The broker's lease ends while it looks up etcd's name.
///
/// Any thread may use a resolver.
public final class HostResolver: Sendable {
    public typealias Resolution = Result<[SocketAddress], ResolutionError>

    /// The resolver of the process. What one event loop has looked up helps all others.
    public static let shared = HostResolver { host throws(ResolutionError) in
        try HostPort(host: host, port: 0).resolve()
    }

    /// For how long a lookup is awaited if earlier addresses are known.
    private static let staleAnswerTimeout = Interval.milliseconds(250)
    /// Bounds the memory and the threads.
    private static let maximumNames = 1_024

    /// What is known of a name.
    private struct Entry {
        var lastAddresses: [SocketAddress]?
        var lookup: Lookup?
    }

    /// A lookup that is under way, on a thread of its own.
    private struct Lookup {
        var waiters: [@Sendable (Resolution) -> Void] = []
        /// Whether it has taken more than `staleAnswerTimeout`.
        var isSlow = false
    }

    private let lookUp: @Sendable (_ host: String) throws(ResolutionError) -> [SocketAddress]
    private let entries = Mutex<[String: Entry]>([:])

    /// - Parameter lookUp: asks the name service, and may block. The ports in its result are ignored.
    public init(lookUp: @escaping @Sendable (_ host: String) throws(ResolutionError) -> [SocketAddress]) {
        self.lookUp = lookUp
    }

    /// Finds the addresses of a host. The first lookup of a name takes as long as the name service does.
    ///
    /// - Parameter completion: runs once on `loop`, never within this call.
    public func resolve(_ host: HostPort, on loop: any EventLoopProtocol, completion: @escaping (Resolution) -> Void) {
        var pending = Optional(completion)
        func complete(with resolution: Resolution) {
            let completion = pending.take()
            completion?(resolution.map { addresses in addresses.map { SocketAddress(host: $0.host, port: host.port) } })
        }
        if let ready = addressesWithoutLookup(of: host.host) {
            return loop.perform { complete(with: .success(ready)) }
        }
        let timer = loop.schedule(after: Self.staleAnswerTimeout) { [self] in
            entries.withLock { $0[host.host]?.lookup?.isSlow = true }
            if let last = addressesWithoutLookup(of: host.host) { complete(with: .success(last)) }
        }
        let waiter = loop.expect { [unowned loop] (resolution: Resolution) in
            loop.cancel(timer)
            complete(with: resolution)
        }
        awaitLookup(of: host.host, waiter: waiter)
    }

    /// Looks up a name now, so that a later connection has addresses to fall back on.
    public func prefetch(_ host: String) {
        if addressesWithoutLookup(of: host) == nil { awaitLookup(of: host, waiter: { _ in }) }
    }

    /// The address of a numeric host, or the last addresses of a name whose lookup is slow.
    private func addressesWithoutLookup(of host: String) -> [SocketAddress]? {
        if let numeric = SocketAddress(host, port: 0) { return [numeric] }
        return entries.withLock { $0[host]?.lookup?.isSlow == true ? $0[host]?.lastAddresses : nil }
    }

    /// Adds a waiter to the lookup of a name, and starts that lookup if it is not under way.
    private func awaitLookup(of host: String, waiter: @escaping @Sendable (Resolution) -> Void) {
        let waiterCount: Int? = entries.withLock { entries in
            if entries[host] == nil, entries.count >= Self.maximumNames {
                entries = entries.filter { $0.value.lookup != nil }
                guard entries.count < Self.maximumNames else { return nil }
            }
            var lookup = entries[host]?.lookup ?? Lookup()
            lookup.waiters.append(waiter)
            entries[host, default: Entry()].lookup = lookup
            return lookup.waiters.count
        }
        guard let waiterCount else {
            return waiter(.failure(ResolutionError(name: host, reason: "too many lookups at once", isTemporary: true)))
        }
        if waiterCount == 1 { startLookup(of: host) }
    }

    private func startLookup(of host: String) {
        do throws(SystemError) {
            try POSIXThread.detach { [self] in
                finishLookup(of: host, with: Result { () throws(ResolutionError) in try lookUp(host) })
            }
        } catch {
            finishLookup(of: host, with: .failure(ResolutionError(name: host, reason: "\(error)", isTemporary: true)))
        }
    }

    private func finishLookup(of host: String, with outcome: Resolution) {
        let (waiters, resolution) = entries.withLock { entries in
            let entry = entries[host]
            var resolution = outcome
            if case .failure(let error) = outcome, error.isTemporary, let last = entry?.lastAddresses {
                resolution = .success(last)
            }
            entries[host] = (try? resolution.get()).map { Entry(lastAddresses: $0) }
            return (entry?.lookup?.waiters ?? [], resolution)
        }
        for waiter in waiters { waiter(resolution) }
    }
}
