import Bytes
import KafkaProtocol
import LogStorage
import Partitions
import Replication
import Runtime

// A fetch that waits for a partition of another shard subscribes to a stand-in for the partition on its own shard. The
// shard that owns the partition sends one message for each change, however many fetches wait, until the last of them
// unsubscribes. So a fetch that ends leaves nothing behind on the other shard, and between two shards there is at most
// one relay for a partition.

/// Something that fetches subscribe to: a partition, or its stand-in on another shard.
protocol PartitionPublisher: AnyObject {
    func subscribe(_ subscriber: any PartitionSubscriber)
    func unsubscribe(_ subscriber: any PartitionSubscriber)
}

extension PartitionFeed: PartitionPublisher {}

/// Names what fetches of one kind wait for.
struct RelayKey: Hashable, Sendable {
    let partition: PartitionKey
    /// Whether other brokers wait, and not consumers.
    let isForFollowers: Bool

    init(partition: PartitionKey, options: FetchOptions) {
        self.partition = partition
        isForFollowers = options.replicaID >= 0
    }

    fileprivate func feed(of replica: Partition) -> PartitionFeed {
        isForFollowers ? replica.followers : replica.consumers
    }
}

/// The offsets of a partition that one kind of reader could see at some moment.
struct PartitionMarks: Equatable, Sendable {
    /// The first offset that they did not see.
    let end: Int64
    let logStartOffset: Int64
}

/// A stand-in for a partition of another shard.
final class RelayedPartition: PartitionPublisher {
    /// Unique on this shard, so that messages for an earlier stand-in of the same partition can be recognized.
    let number: UInt64
    /// The partition's bounds according to the last message of its shard.
    private(set) var marks: PartitionMarks
    private var subscribers = PartitionSubscribers()

    fileprivate init(number: UInt64, marks: PartitionMarks) {
        self.number = number
        self.marks = marks
    }

    func subscribe(_ subscriber: any PartitionSubscriber) { subscribers.add(subscriber) }
    func unsubscribe(_ subscriber: any PartitionSubscriber) { subscribers.remove(subscriber) }
    fileprivate var isIdle: Bool { subscribers.members.isEmpty }

    fileprivate func moved(to marks: PartitionMarks, bytes: Int) {
        self.marks = marks
        for subscriber in subscribers.members { subscriber.partitionMoved(bytes: bytes) }
    }

    fileprivate func ended() {
        let notified = subscribers.members
        subscribers.removeAll()
        for subscriber in notified { subscriber.partitionClosed() }
    }
}

/// All stand-ins on one shard.
struct RelayedPartitions {
    private var all: [RelayKey: RelayedPartition] = [:]
    private var next: UInt64 = 1

    subscript(key: RelayKey) -> RelayedPartition? { all[key] }

    fileprivate mutating func begin(_ key: RelayKey, marks: PartitionMarks) -> RelayedPartition {
        defer { next += 1 }
        let relayed = RelayedPartition(number: next, marks: marks)
        all[key] = relayed
        return relayed
    }

    /// The partition's stand-in, if it still is the one with this number.
    fileprivate func current(_ key: RelayKey, _ number: UInt64) -> RelayedPartition? {
        guard let relayed = all[key], relayed.number == number else { return nil }
        return relayed
    }

    fileprivate mutating func end(_ key: RelayKey) { all[key] = nil }
}

/// Notifies another shard when a partition changes.
final class PartitionRelay: PartitionSubscriber {
    let home: ShardIndex
    var subscriberPlace = 0
    private unowned let replica: Partition
    private let key: RelayKey
    fileprivate var number: UInt64
    private let send: Peers<PartitionRelays>.Sender
    private unowned let relays: PartitionRelays

    fileprivate init(
        _ replica: Partition, _ key: RelayKey, number: UInt64, home: ShardIndex,
        send: @escaping Peers<PartitionRelays>.Sender, relays: PartitionRelays
    ) {
        self.replica = replica
        self.key = key
        self.number = number
        self.home = home
        self.send = send
        self.relays = relays
    }

    fileprivate var marks: PartitionMarks {
        PartitionMarks(end: key.feed(of: replica).end, logStartOffset: replica.log.logStartOffset)
    }

    func partitionMoved(bytes: Int) {
        let (key, number, marks) = (key, number, marks)
        send { $0.moved(key, number, to: marks, bytes: bytes) }
    }

    func partitionClosed() {
        let (key, number) = (key, number)
        send { $0.ended(key, number) }
        relays.closed(key)
    }
}

/// Connects the fetches of one shard with the partitions of the others.
final class PartitionRelays {
    private let host: PartitionHost
    private let peers: Peers<PartitionRelays>
    /// The stand-ins for partitions of other shards.
    private var relayed = RelayedPartitions()
    /// The relays that notify other shards of changes to partitions of this one.
    private var relays: [RelayKey: [PartitionRelay]] = [:]

    init(_ host: PartitionHost, _ peers: Peers<PartitionRelays>) {
        self.host = host
        self.peers = peers
    }

    // MARK: The shard that waits

    /// Returns the stand-in for a partition of another shard. Its subscribers are notified when the partition has
    /// changed since `seen`.
    func publisher(
        of key: RelayKey, on shard: ShardIndex, seen: PartitionMarks
    ) -> any PartitionPublisher {
        let known = relayed[key]
        let stand = known ?? relayed.begin(key, marks: seen)
        // The stand-in has seen the same state, so messages about later changes are still to come.
        if known?.marks == seen { return stand }
        let (home, number) = (peers.index, stand.number)
        peers.send(shard) { $0.relay(key, to: home, number, seen: seen) }
        return stand
    }

    fileprivate func moved(_ key: RelayKey, _ number: UInt64, to marks: PartitionMarks, bytes: Int) {
        guard let stand = relayed.current(key, number) else { return }
        guard stand.isIdle else { return stand.moved(to: marks, bytes: bytes) }
        relayed.end(key)
        let home = peers.index
        peers.send(host.environment.owner(of: key.partition.topicID, key.partition.partition)) {
            $0.endRelay(key, to: home)
        }
    }

    fileprivate func ended(_ key: RelayKey, _ number: UInt64) {
        guard let stand = relayed.current(key, number) else { return }
        relayed.end(key)
        stand.ended()
    }

    // MARK: The shard that has the partition

    private func relay(_ key: RelayKey, to home: ShardIndex, _ number: UInt64, seen: PartitionMarks) {
        guard let hosted = host.topics.hosted(key.partition.topicID, key.partition.partition) else {
            return peers.send(home) { $0.ended(key, number) }
        }
        let relay = relays[key]?.first { $0.home == home } ?? begin(hosted.replica, key, to: home, number)
        // A message that has crossed the end of its stand-in leaves a relay with that one's number.
        relay.number = number
        if relay.marks != seen { relay.partitionMoved(bytes: Int.max) }
    }

    private func begin(
        _ replica: Partition, _ key: RelayKey, to home: ShardIndex, _ number: UInt64
    ) -> PartitionRelay {
        let relay = PartitionRelay(replica, key, number: number, home: home, send: peers.sender(home), relays: self)
        relays[key, default: []].append(relay)
        key.feed(of: replica).subscribe(relay)
        return relay
    }

    private func endRelay(_ key: RelayKey, to home: ShardIndex) {
        guard let place = relays[key]?.firstIndex(where: { $0.home == home }),
            let relay = relays[key]?.remove(at: place)
        else { return }
        let hosted = host.topics.hosted(key.partition.topicID, key.partition.partition)
        if let hosted { key.feed(of: hosted.replica).unsubscribe(relay) }
        if relays[key]?.isEmpty == true { relays[key] = nil }
    }

    /// Removes the relays of a partition that was closed. If it is opened again, as after a move to another log
    /// directory, it is another object.
    fileprivate func closed(_ key: RelayKey) { relays[key] = nil }
}
