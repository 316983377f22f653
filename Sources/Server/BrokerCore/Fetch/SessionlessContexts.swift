import MartletPartitions
import MartletRuntime

/// The contexts of one shard's fetches that have no session.
///
/// librdkafka never opens a session, so each of its requests names all partitions, of which most have not changed. The context of
/// such a consumer is therefore *kept* for the next request of its connection. It stays subscribed to its partitions, and only
/// those that have changed are read again. The client does not notice: it still gets all partitions in every response.
struct SessionlessContexts {
    /// What a context's results depend on, besides its partitions.
    private struct Kind: Equatable {
        let version: Int16
        let readsCommitted: Bool
    }

    private struct Kept {
        let context: FetchContext
        let kind: Kind
        /// That of its largest request, because its arrays do not shrink.
        var memoryBytes = 0
    }

    /// Approximate limit of the memory of all kept contexts. Further consumers have all partitions read for each request.
    private let maximumMemoryBytes: Int
    private let charge: (_ bytes: Int) -> Void
    /// By the number of their connection's session.
    private var kept: [UInt64: Kept] = [:]
    private var memoryBytes = 0 {
        didSet { charge(memoryBytes - oldValue) }
    }
    /// An empty context, which saves the next fetch its allocations. It is never kept, because its memory is not counted.
    private var spare: FetchContext?

    /// - Parameters:
    ///   - budgetOfShard: the memory budget of connections, divided by the number of shards.
    ///   - charge: counts kept contexts against that budget; a negative number releases memory.
    init(budgetOfShard: Int, charge: @escaping (_ bytes: Int) -> Void) {
        maximumMemoryBytes = min(8 << 20, budgetOfShard / 4)
        self.charge = charge
    }

    /// Returns the context for a request. `release` has to follow when that has ended.
    ///
    /// - Parameter hasRack: whether the consumer may be sent to another replica, which no subscription would show.
    mutating func take(
        for targets: [FetchTarget], options: FetchOptions, hasRack: Bool, connection: UInt64, now: MonotonicTime
    ) -> FetchContext {
        // Each read of a follower reports its progress, so none may be left out. A single partition has usually changed.
        let isWorthKeeping = options.replicaID < 0 && !hasRack && targets.count > 1
        if isWorthKeeping, let context = keep(for: targets, options: options, connection: connection, now: now) {
            return context
        }
        discard(of: connection)
        return spare.take() ?? FetchContext.withoutSession(now: now)
    }

    /// Returns the connection's kept context, which may be a new one; nil if it would exceed the limit of memory.
    private mutating func keep(
        for targets: [FetchTarget], options: FetchOptions, connection: UInt64, now: MonotonicTime
    ) -> FetchContext? {
        let kind = Kind(version: options.version, readsCommitted: options.readsCommitted)
        if kept[connection]?.kind != kind { discard(of: connection) }
        var entry = kept[connection] ?? Kept(context: .withoutSession(now: now), kind: kind)
        let wantedBytes = targets.reduce(0) { $0 + $1.memoryBytes }
        let addedBytes = wantedBytes - entry.memoryBytes
        guard addedBytes > 0 else { return entry.context }
        guard memoryBytes + addedBytes <= maximumMemoryBytes else { return nil }
        memoryBytes += addedBytes
        entry.memoryBytes = wantedBytes
        entry.context.isKept = true
        kept[connection] = entry
        return entry.context
    }

    mutating func release(_ context: FetchContext) {
        guard !context.isKept else { return }
        context.close()
        spare = context
    }

    /// Ends the kept context of a connection, if it has one.
    mutating func discard(of connection: UInt64) {
        guard !kept.isEmpty, let removed = kept.removeValue(forKey: connection) else { return }
        memoryBytes -= removed.memoryBytes
        removed.context.close()
    }
}

extension FetchContext {
    fileprivate static func withoutSession(now: MonotonicTime) -> FetchContext {
        FetchContext(id: 0, usesTopicIDs: false, isPrivileged: false, now: now)
    }
}
