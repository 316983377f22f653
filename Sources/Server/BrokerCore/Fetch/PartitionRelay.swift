import MartletBytes
import MartletKafkaProtocol
import MartletLogStorage
import MartletPartitions
import MartletReplication
import MartletRuntime

// A fetch that waits for a partition of another shard subscribes to a stand-in for the partition on its own shard. The
// shard that owns the partition has a relay, which sends one message for each change, however many fetches wait. Both
// end when several messages in a row find the stand-in without subscribers. So a consumer that fetches again and again
// reuses them, and between two shards there is at most one relay for a partition's consumers, and one for its
// followers.

/// Something that fetches subscribe to: a partition, or its stand-in on another shard.
protocol PartitionPublisher: AnyObject {
    func subscribe(_ subscriber: any PartitionSubscriber)
    func unsubscribe(_ subscriber: any PartitionSubscriber)
}

extension PartitionFeed: PartitionPublisher {}

/// Names what fetches of one kind wait for.
struct RelayKey: Hashable, Sendable {
    let partition: TopicIDPartition
    /// Whether other brokers wait, and not consumers.
    let isForFollowers: Bool

    init(partition: TopicIDPartition, options: FetchOptions) {
        self.partition = partition
        isForFollowers = options.replicaID >= 0
    }

    func hash(into hasher: inout Hasher) { hasher.combine(_rawHashValue(seed: 0)) }

    /// See `TopicIDPartition._rawHashValue(seed:)`.
    func _rawHashValue(seed: Int) -> Int { partition._rawHashValue(seed: seed) }

    fileprivate func feed(of replica: Partition) -> PartitionFeed {
        isForFollowers ? replica.followers : replica.consumers
    }
}

/// The offsets of a partition that one kind of reader could see at some moment.
struct PartitionMarks: Equatable, Sendable {
    /// The first offset that they did not see.
    let end: Int64
    let logStartOffset: Int64
    /// See `PartitionFeed.generation`.
    var generation = 0
}

/// A stand-in for a partition of another shard.
final class RelayedPartition: PartitionPublisher {
    /// Unique on this shard, so that messages for an earlier stand-in of the same partition can be recognized.
    let number: UInt64
    /// The partition's bounds according to the last message of its shard.
    private(set) var marks: PartitionMarks
    private var subscribers = PartitionSubscribers()
    /// How many messages in a row have found no subscriber.
    private var unheardMessages = 0
    /// A consumer of a single partition has no subscription between two requests. Ending a relay and making it again would cost more
    /// than these messages do.
    static let maximumUnheardMessages = 8

    fileprivate init(number: UInt64, marks: PartitionMarks) {
        self.number = number
        self.marks = marks
    }

    func subscribe(_ subscriber: any PartitionSubscriber) {
        subscribers.add(subscriber)
        unheardMessages = 0
    }

    func unsubscribe(_ subscriber: any PartitionSubscriber) { subscribers.remove(subscriber) }
    fileprivate var isAbandoned: Bool { unheardMessages >= RelayedPartition.maximumUnheardMessages }

    fileprivate func moved(to marks: PartitionMarks, bytes: Int) {
        self.marks = marks
        if subscribers.members.isEmpty { unheardMessages += 1 }
        for subscriber in subscribers.members { subscriber.partitionMoved(bytes: bytes) }
    }

    fileprivate func ended() {
        let notified = subscribers.members
        subscribers.removeAll()
        for subscriber in notified { subscriber.partitionClosed() }
    }
}

/// Notifies another shard when a partition changes.
final class PartitionRelay: PartitionSubscriber {
    /// The shard that has the stand-in.
    let home: ShardIndex
    var subscriberIndex = 0
    private unowned let replica: Partition
    private let key: RelayKey
    /// The number of that stand-in.
    fileprivate var number: UInt64
    private unowned let relays: PartitionRelays

    fileprivate init(
        _ replica: Partition, key: RelayKey, number: UInt64, home: ShardIndex, relays: PartitionRelays
    ) {
        self.replica = replica
        self.key = key
        self.number = number
        self.home = home
        self.relays = relays
    }

    fileprivate var marks: PartitionMarks {
        let feed = key.feed(of: replica)
        return PartitionMarks(
            end: feed.end, logStartOffset: replica.log.logStartOffset, generation: feed.generation)
    }

    func partitionMoved(bytes: Int) {
        relays.peers.send(home) { [key, number, marks] in $0.moved(key, number: number, to: marks, bytes: bytes) }
    }

    func partitionClosed() {
        relays.peers.send(home) { [key, number] in $0.ended(key, number: number) }
        relays.closed(key)
    }
}

/// Connects the fetches of one shard with the partitions of the others.
final class PartitionRelays {
    private let host: PartitionHost
    fileprivate let peers: Peers<PartitionRelays>
    /// The stand-ins for partitions of other shards.
    private var standIns: [RelayKey: RelayedPartition] = [:]
    private var nextStandInNumber: UInt64 = 1
    /// The relays that notify other shards of changes to partitions of this one.
    private var relays: [RelayKey: [PartitionRelay]] = [:]

    init(host: PartitionHost, peers: Peers<PartitionRelays>) {
        self.host = host
        self.peers = peers
    }

    // MARK: The shard that waits

    /// Returns the stand-in for a partition of another shard. Its subscribers are notified when the partition has
    /// changed since `seen`.
    func publisher(
        of key: RelayKey, on shard: ShardIndex, seen: PartitionMarks
    ) -> any PartitionPublisher {
        let known = standIns[key]
        // The stand-in has seen the same state, so messages about later changes are still to come.
        if let known, known.marks == seen { return known }
        let standIn = known ?? addStandIn(for: key, marks: seen)
        let home = peers.index
        let number = standIn.number
        peers.send(shard) { $0.relay(key, to: home, number: number, seen: seen) }
        return standIn
    }

    /// The state of a partition of another shard, of which all later changes will be reported; nil if it has no stand-in.
    func marks(of key: RelayKey) -> PartitionMarks? { standIns[key]?.marks }

    private func addStandIn(for key: RelayKey, marks: PartitionMarks) -> RelayedPartition {
        let standIn = RelayedPartition(number: nextStandInNumber, marks: marks)
        nextStandInNumber += 1
        standIns[key] = standIn
        return standIn
    }

    fileprivate func moved(_ key: RelayKey, number: UInt64, to marks: PartitionMarks, bytes: Int) {
        guard let standIn = standIns[key], standIn.number == number else { return }
        standIn.moved(to: marks, bytes: bytes)
        guard standIn.isAbandoned else { return }
        standIns[key] = nil
        let home = peers.index
        let owner = host.environment.owner(of: key.partition.topicID, key.partition.partition)
        peers.send(owner) { $0.endRelay(key, to: home) }
    }

    fileprivate func ended(_ key: RelayKey, number: UInt64) {
        guard let standIn = standIns[key], standIn.number == number else { return }
        standIns[key] = nil
        standIn.ended()
    }

    // MARK: The shard that has the partition

    /// Notifies a stand-in of all further changes, and at once if the partition has changed since `seen`.
    private func relay(_ key: RelayKey, to home: ShardIndex, number: UInt64, seen: PartitionMarks) {
        guard let hosted = host.topics.hosted(key.partition.topicID, key.partition.partition) else {
            peers.send(home) { $0.ended(key, number: number) }
            return
        }
        let known = relays[key]?.first { $0.home == home }
        let relay = known ?? addRelay(of: hosted.replica, key: key, to: home, number: number)
        // A known relay may have the number of a stand-in that has ended:
        // 1. The partition closes and opens again. The message that ends stand-in 1 is on its way.
        // 2. A message of stand-in 1 crosses it, and makes a new relay with the number 1.
        // 3. Stand-in 2 finds that relay here. It would ignore every message with the old number.
        relay.number = number
        if relay.marks != seen { relay.partitionMoved(bytes: Int.max) }
    }

    private func addRelay(of replica: Partition, key: RelayKey, to home: ShardIndex, number: UInt64) -> PartitionRelay {
        let relay = PartitionRelay(replica, key: key, number: number, home: home, relays: self)
        relays[key, default: []].append(relay)
        key.feed(of: replica).subscribe(relay)
        return relay
    }

    private func endRelay(_ key: RelayKey, to home: ShardIndex) {
        guard let relay = relays[key]?.first(where: { $0.home == home }) else { return }
        relays[key]?.removeAll { $0 === relay }
        let hosted = host.topics.hosted(key.partition.topicID, key.partition.partition)
        if let hosted { key.feed(of: hosted.replica).unsubscribe(relay) }
        if relays[key]?.isEmpty == true { relays[key] = nil }
    }

    /// Removes the relays of a partition that was closed. If it is opened again, as after a move to another log
    /// directory, it is another object.
    fileprivate func closed(_ key: RelayKey) { relays[key] = nil }
}
