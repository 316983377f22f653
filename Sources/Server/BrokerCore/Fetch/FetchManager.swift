import MartletBytes
import MartletCollections
import MartletConfiguration
import MartletKafkaProtocol
import MartletPartitions
import MartletRuntime

/// The memory that a fetch leaves to the next one of its shard, which then need not allocate any for its partitions.
///
/// A fetch takes a part out when it needs it, and puts it back empty. A fetch that finds a part taken allocates its
/// own.
struct SpareFetchMemory {
    /// Memory for more partitions is freed, so that one large request does not occupy it for good.
    static let maximumPartitions = 256

    /// Taken while a request is parsed.
    var targets: [FetchTarget] = []
    /// Taken by a fetch until it waits, or its response is written.
    var reads: [PartitionRead] = []

    @inline(__always)
    mutating func takeTargets() -> [FetchTarget] { exchange(&targets, with: []) }

    /// - Parameter used: has to be the only reference to its memory, or emptying it would allocate.
    @inline(__always)
    mutating func putBack(targets used: consuming [FetchTarget]) {
        guard used.count <= Self.maximumPartitions else { return }
        used.clear()
        targets = consume used
    }
}

/// The fetch requests of one shard: their sessions, and those that wait for records.
package final class FetchManager {
    let loop: EventLoop
    let host: PartitionHost
    var sessions: FetchSessionCache
    var sessionless: SessionlessContexts
    /// The number of fetches that wait for records.
    var parkedFetches = 0
    var random = ProcessRandomNumberGenerator()
    let relays: PartitionRelays
    var spare = SpareFetchMemory()
    /// `fetch.max.bytes`.
    let maximumFetchBytes: Int
    var queue: FetchQueue
    let wideRequests: WideFetchQueue
    /// When other brokers have fetched last.
    package var followers: [NodeID: MonotonicTime] = [:]

    init(loop: EventLoop, host: PartitionHost, relays: PartitionRelays, settings: BrokerConfiguration.Network) {
        queue = FetchQueue(partitionsInTick: settings.fetchedPartitionsInTick)
        wideRequests = WideFetchQueue(loop: loop, partitionsInTick: settings.fetchedPartitionsInTick)
        maximumFetchBytes = settings.maximumFetchBytes
        self.loop = loop
        self.host = host
        self.relays = relays
        sessionless = SessionlessContexts(
            budgetOfShard: loop.options.memory.limit / host.environment.shardCount, charge: loop.chargeMemory)
        sessions = FetchSessionCache(
            capacity: settings.fetchSessionSlots, shard: host.peers.index.rawValue,
            shardCount: host.environment.shardCount)
    }

    enum Admission {
        case admitted
        /// The fetch has its turn in the `WideFetchQueue`, and reads at once.
        case admittedInTurn
        /// The request is served again later, from its beginning.
        case postponed
    }

    /// Decides whether a request is parsed now. It may have to wait for its own consumer, or for other wide requests.
    @inline(__always)
    func admit(_ session: ClientSession, requestBytes: Int) -> Admission {
        if session.fetchPace.wasShortened {
            guard !session.connection.hasUnsentOutput else {
                session.connection.waitForUnsentOutput(completion: session.postpone())
                return .postponed
            }
            session.fetchPace.shortenedResponseWasTaken()
        }
        guard requestBytes >= wideRequests.requestBytes, session.peerKind != .broker else { return .admitted }
        return wideRequests.admit(session) ? .admittedInTurn : .postponed
    }

    /// Schedules a parked fetch to read at the end of this tick, after the disk work, or of a later one.
    func wake(_ fetch: any ParkedFetch) {
        queue.add(fetch)
        loop.requestEndOfTick()
    }

    /// Runs the woken fetches that the tick has time for. A response may wake further ones.
    ///
    /// Other shards on this thread go first. One sync commits records on all of them, and a fetch that responded with those of the
    /// first shard would be followed by another for the rest.
    func finishTick() {
        if !queue.isEmpty, !loop.shouldYield {
            while let fetch = queue.next() { fetch.readAgain() }
        }
        if !queue.isEmpty { loop.requestTick() }
        queue.endTick()
        wideRequests.finishTick()
    }

    /// Finds out where the partition that a client named is served.
    func locate(_ key: FetchKey, using recent: inout RecentTopics) -> (destination: RequestDestination, topicID: UUID) {
        guard let entry = entry(of: key, using: &recent) else {
            return (.nobody(key.isByID ? .unknownTopicId : .unknownTopicOrPartition), .zero)
        }
        return (host.topics.replicaDestination(entry, key.partition), entry.id)
    }

    /// The topic of a partition that a client named.
    func entry(of key: FetchKey, using recent: inout RecentTopics) -> TopicEntry? {
        key.isByID ? recent.entry(key.topicID, in: host.topics) : recent.entry(key.name, in: host.topics)
    }
}
