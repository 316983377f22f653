import Bytes
import KafkaProtocol
import MartletCollections
import Partitions
import Runtime

/// The fetch requests of one shard: their sessions, and those that wait for records.
package final class FetchManager {
    /// Once a tick has read so many partitions, further consumers wait for the next one. So a produce request, which needs two
    /// ticks, waits for a few fetches and not for those of all consumers.
    private static let workInTick = 128
    /// So many bytes of records count as much as a partition.
    private static let bytesOfWork = 8 << 10

    let loop: EventLoop
    let host: PartitionHost
    var sessions: FetchSessionCache
    /// The number of fetches that wait for records.
    var parkedFetches = 0
    var random = ProcessRandomNumberGenerator()
    let relays: PartitionRelays
    /// The partitions of the last small request. The next one reuses their memory.
    var lastTargets: [FetchTarget] = []
    /// That of a completed request without a session, for the next such request.
    var spareContext: FetchContext?
    /// An empty list, for the next fetch that reads.
    var spareReads: [PartitionRead] = []
    /// Fetches that read at the end of a tick, those of followers first.
    private var woken = Deque<any ParkedFetch>()
    /// What is left of `workInTick`.
    private var workLeft = FetchManager.workInTick
    /// When other brokers have fetched last, in milliseconds of the monotonic clock.
    package var followers: [NodeID: Int64] = [:]

    init(loop: EventLoop, host: PartitionHost, relays: PartitionRelays, sessionSlots: Int) {
        self.loop = loop
        self.host = host
        self.relays = relays
        sessions = FetchSessionCache(
            capacity: sessionSlots, shard: host.peers.index.rawValue, shardCount: host.environment.shardCount)
    }

    /// Whether a consumer's fetch that has just arrived may read at once.
    var hasTime: Bool { workLeft > 0 && woken.isEmpty }

    func noteRead(partitions: Int, bytes: Int) { workLeft -= partitions + bytes / FetchManager.bytesOfWork }

    /// Schedules a parked fetch to read at the end of this tick, after the disk work, or of a later one.
    func wake(_ fetch: any ParkedFetch) {
        if fetch.isOfFollower { woken.prepend(fetch) } else { woken.append(fetch) }
        loop.requestTick()
    }

    /// Runs the woken fetches that the tick has time for. A response may wake further ones.
    func finishTick() {
        while !woken.isEmpty, workLeft > 0 || woken[0].isOfFollower { woken.popFirst()?.readAgain() }
        if !woken.isEmpty { loop.requestTick() }
        workLeft = FetchManager.workInTick
    }

    /// Finds out where the partition that a client named is served.
    func locate(_ key: FetchKey, _ recent: inout RecentTopics) -> (destination: RequestDestination, topicID: UUID) {
        let topics = host.topics
        guard let entry = key.isByID ? recent.entry(key.topicID, in: topics) : recent.entry(key.name, in: topics) else {
            return (.nobody(key.isByID ? .unknownTopicId : .unknownTopicOrPartition), .zero)
        }
        return (topics.replicaDestination(entry, key.partition), entry.id)
    }
}
