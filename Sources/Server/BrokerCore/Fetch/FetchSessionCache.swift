import MartletClocks
import MartletKafkaProtocol
import MartletMetadata
import MartletPartitions
import MartletQuotas

/// The incremental fetch sessions of one shard (KIP-227). Their number and memory are limited. If the cache is full, a
/// new session replaces one that has been idle for two minutes, and a follower's also replaces a consumer's. If there
/// is none to replace, the client is served without a session. For a consumer with a login, the cache is full when its
/// user's share is.
struct FetchSessionCache {
    /// Approximate limit of the memory of all sessions in a cluster without partitions. Without it a client could fill the
    /// memory, as it may name partitions that do not exist.
    static let maximumMemoryBytes = 24 << 20
    /// Each partition of the cluster raises that limit by what its two followers need. A follower without a session would name
    /// all its partitions in every request.
    private static let memoryBytesPerPartition = 2 * FetchTarget.fixedMemoryBytes
    /// A session that has been idle for so long is removed even if the cache is not full.
    private static let abandonedAfter = Interval.seconds(600)

    /// The number of partitions that the cluster has.
    var clusterPartitionCount = 0 {
        didSet { memory.limit = Self.maximumMemoryBytes + clusterPartitionCount * Self.memoryBytesPerPartition }
    }
    private var sessions: [Int32: FetchContext] = [:]
    /// How many sessions were evicted for new ones.
    private(set) var evictions = 0
    /// Counts the sessions.
    private let slots: StateBudget
    /// Counts the approximate memory of the sessions.
    private let memory = StateBudget(limit: FetchSessionCache.maximumMemoryBytes)
    private let evictableAfter: Interval
    private let shard: Int32
    private let shardCount: Int32

    /// A session ID modulo the number of shards is the shard's index, so that two shards never choose the same ID.
    init(capacity: Int, shard: Int, shardCount: Int, evictableAfter: Interval = .seconds(120)) {
        slots = StateBudget(limit: capacity)
        self.evictableAfter = evictableAfter
        self.shard = Int32(shard)
        self.shardCount = Int32(shardCount)
    }

    var count: Int { sessions.count }

    /// The approximate memory of all sessions.
    var memoryBytes: Int { memory.used }

    /// The number of partitions in all sessions.
    var partitionCount: Int { sessions.values.reduce(0) { $0 + $1.partitions.all.count } }

    func owner(of id: Int32) -> Principal? { sessions[id]?.owner }

    enum Resolution {
        /// Respond with this error and no partitions.
        case rejected(ErrorCode)
        /// Respond with all partitions of the request without a session.
        case sessionless
        /// Respond with all partitions of the request and open a session.
        case new
        /// Respond with the partitions of this session that changed.
        case incremental(FetchContext)
    }

    /// Finds what a request's session ID and epoch stand for, and advances or closes the session that they name.
    mutating func resolve(sessionID: Int32, epoch: Int32, usesTopicIDs: Bool, now: MonotonicTime) -> Resolution {
        if epoch == SessionEpoch.initial || epoch == SessionEpoch.final {
            if sessionID != 0 { remove(sessionID) }
            return epoch == SessionEpoch.final ? .sessionless : .new
        }
        guard let session = sessions[sessionID] else { return .rejected(.fetchSessionIdNotFound) }
        guard session.nextEpoch == epoch else { return .rejected(.invalidFetchSessionEpoch) }
        guard session.usesTopicIDs == usesTopicIDs else { return .rejected(.fetchSessionTopicIdError) }
        session.nextEpoch = SessionEpoch.next(after: epoch)
        session.lastUsed = now
        return .incremental(session)
    }

    mutating func remove(_ id: Int32) {
        guard let session = sessions.removeValue(forKey: id) else { return }
        slots.add(-1, for: session.stateOwner)
        memory.add(-session.memoryBytes, for: session.stateOwner)
        session.close()
    }

    /// Updates the partitions of a context, which may be one without a session. Returns false if the session has become
    /// too large for the cache, which has then removed it.
    mutating func update(_ context: FetchContext, targets: [FetchTarget], forgotten: [FetchKey]) -> Bool {
        let before = context.memoryBytes
        context.update(targets, forgotten: forgotten)
        let addedBytes = context.memoryBytes - before
        guard context.isSession, addedBytes != 0 else { return true }
        let fits = addedBytes < 0 || memory.hasRoom(for: addedBytes, of: context.stateOwner)
        memory.add(addedBytes, for: context.stateOwner)
        if !fits { remove(context.id) }
        return fits
    }

    /// Opens a session for these partitions. Returns nil if the cache is full of sessions that are in use.
    mutating func open(
        for targets: [FetchTarget] = [], usesTopicIDs: Bool, isPrivileged: Bool, user: StateOwner = .anonymous,
        now: MonotonicTime, using generator: inout some RandomNumberGenerator
    ) -> FetchContext? {
        guard slots.limit > 0 else { return nil }
        removeAbandoned(now: now)
        // Followers may use the whole cache.
        let owner = isPrivileged ? .anonymous : user
        let wanted = targets.reduce(0) { $0 + $1.memoryBytes }
        while !slots.hasRoom(for: 1, of: owner) || !memory.hasRoom(for: wanted, of: owner) {
            guard let victim = sessionToEvict(forFollower: isPrivileged, now: now) else { return nil }
            remove(victim.id)
            evictions += 1
        }
        var id: Int32
        repeat {
            let draw = Int32.random(in: 1...Int32.max / shardCount - 1, using: &generator)
            id = draw * shardCount + shard
        } while sessions[id] != nil
        let session = FetchContext(id: id, usesTopicIDs: usesTopicIDs, isPrivileged: isPrivileged, now: now)
        session.stateOwner = owner
        sessions[id] = session
        slots.add(1, for: owner)
        return session
    }

    /// A client that is killed does not close its session. Such sessions would fill the cache, and each write to their
    /// partitions would notify them all.
    private mutating func removeAbandoned(now: MonotonicTime) {
        let abandoned = sessions.values.filter { now - $0.lastUsed > Self.abandonedAfter && $0.parked == nil }
        for session in abandoned { remove(session.id) }
    }

    private func sessionToEvict(forFollower: Bool, now: MonotonicTime) -> FetchContext? {
        func isOlder(_ session: FetchContext, than other: FetchContext) -> Bool {
            (session.lastUsed, session.id) < (other.lastUsed, other.id)
        }
        if let oldest = sessions.values.min(by: isOlder), now - oldest.lastUsed > evictableAfter { return oldest }
        guard forFollower else { return nil }
        return sessions.values.lazy.filter { !$0.isPrivileged }.min(by: isOlder)
    }
}
