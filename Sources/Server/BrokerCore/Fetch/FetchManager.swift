import Bytes
import KafkaProtocol
import MartletConfiguration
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
    var queue: FetchQueue
    /// When other brokers have fetched last, in milliseconds of the monotonic clock.
    package var followers: [NodeID: Int64] = [:]

    init(loop: EventLoop, host: PartitionHost, relays: PartitionRelays, settings: BrokerConfiguration.Network) {
        queue = FetchQueue(partitionsInTick: settings.fetchedPartitionsInTick)
        self.loop = loop
        self.host = host
        self.relays = relays
        sessions = FetchSessionCache(
            capacity: settings.fetchSessionSlots, shard: host.peers.index.rawValue,
            shardCount: host.environment.shardCount)
    }

    /// Schedules a parked fetch to read at the end of this tick, after the disk work, or of a later one.
    func wake(_ fetch: any ParkedFetch) {
        queue.add(fetch)
        loop.requestTick()
    }

    /// Runs the woken fetches that the tick has time for. A response may wake further ones.
    func finishTick() {
        while let fetch = queue.next() { fetch.readAgain() }
        if !queue.isEmpty { loop.requestTick() }
        queue.endTick()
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
