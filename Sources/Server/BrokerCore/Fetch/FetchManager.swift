import Bytes
import KafkaProtocol
import Partitions
import Runtime

/// The fetch requests of one shard: their sessions, and those that wait for records.
package final class FetchManager {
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
    /// Fetches for which enough has arrived. They read at the end of the tick.
    private var woken: [any ParkedFetch] = []
    /// When other brokers have fetched last, in milliseconds of the monotonic clock.
    package var followers: [NodeID: Int64] = [:]

    init(loop: EventLoop, host: PartitionHost, relays: PartitionRelays, sessionSlots: Int) {
        self.loop = loop
        self.host = host
        self.relays = relays
        sessions = FetchSessionCache(
            capacity: sessionSlots, shard: host.peers.index.rawValue, shardCount: host.environment.shardCount)
    }

    /// Schedules a parked fetch to read again at the end of this tick, after the disk work.
    func wake(_ fetch: any ParkedFetch) {
        woken.append(fetch)
        loop.requestTick()
    }

    /// Runs the woken fetches. A response may wake further fetches, so this repeats until there are none.
    func finishTick() {
        while !woken.isEmpty {
            let fetches = woken
            woken.removeAll(keepingCapacity: true)
            for fetch in fetches { fetch.readAgain() }
        }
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
