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
        let memoryBytes: Int
    }

    /// Approximate limit of the memory of all kept contexts. Further consumers have all partitions read for each request.
    private static let maximumMemoryBytes = 8 << 20

    /// By the number of their connection's session.
    private var kept: [UInt64: Kept] = [:]
    private var memoryBytes = 0
    /// An empty context, which saves the next fetch its allocations.
    private var spare: FetchContext?

    /// Returns the context for a request. `release` has to follow when that has ended.
    ///
    /// - Parameter hasRack: whether the consumer may be sent to another replica, which no subscription would show.
    mutating func take(
        for targets: [FetchTarget], options: FetchOptions, hasRack: Bool, connection: UInt64, now: MonotonicTime
    ) -> FetchContext {
        let kind = Kind(version: options.version, readsCommitted: options.readsCommitted)
        let earlier = remove(connection)
        // Each read of a follower reports its progress, so none may be left out. A single partition has usually changed.
        let isWorthKeeping = options.replicaID < 0 && !hasRack && targets.count > 1
        let wantedBytes = isWorthKeeping ? targets.reduce(0) { $0 + $1.memoryBytes } : 0
        let isKept = isWorthKeeping && memoryBytes + wantedBytes <= Self.maximumMemoryBytes
        let context: FetchContext
        if let earlier, isKept, earlier.kind == kind {
            context = earlier.context
        } else {
            earlier?.context.close()
            context = spare.take() ?? FetchContext(id: 0, usesTopicIDs: false, isPrivileged: false, now: now)
        }
        context.isKept = isKept
        if isKept {
            kept[connection] = Kept(context: context, kind: kind, memoryBytes: wantedBytes)
            memoryBytes += wantedBytes
        }
        return context
    }

    mutating func release(_ context: FetchContext) {
        guard !context.isKept else { return }
        context.close()
        spare = context
    }

    mutating func connectionClosed(_ connection: UInt64) { remove(connection)?.context.close() }

    private mutating func remove(_ connection: UInt64) -> Kept? {
        guard !kept.isEmpty, let removed = kept.removeValue(forKey: connection) else { return nil }
        memoryBytes -= removed.memoryBytes
        return removed
    }
}
