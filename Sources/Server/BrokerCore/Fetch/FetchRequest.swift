import Bytes
import KafkaProtocol
import Partitions
import Runtime

/// The parameters of one fetch request, apart from its partitions.
struct FetchRequest {
    let reply: Reply
    let options: FetchOptions
    let limits: FetchLimits
    /// The session ID in the response.
    let sessionID: Int32
    /// Whether the response has every partition, or only those that changed.
    let isFull: Bool
    /// The rack in which the consumer wants to read, if that is another one than this broker's.
    let rack: Name?
}

/// How many bytes a fetch waits for, and for how long.
struct FetchLimits {
    var minimumBytes: Int
    var maximumBytes: Int
    var maximumWait: Interval
}

/// One partition of a running fetch. It is passed `inout` even where it is only read: the compiler would copy it, which costs
/// more than the read.
struct PartitionRead {
    enum Source {
        case here(HostedPartition)
        case shard(ShardIndex, PartitionKey)
        /// The partition is not on this broker, or does not exist.
        case elsewhere
    }

    let interest: FetchInterest
    var source = Source.elsewhere
    /// The result of the read; empty until then.
    var fetched: FetchedPartition
    /// Where its topic stands in the response, if the partitions had to be sorted for that.
    var topicRank = 0

    init(_ interest: FetchInterest) {
        self.interest = interest
        fetched = FetchedPartition(index: interest.target.wanted.index)
    }

    /// Whether the response has to be sent at once, because of an error, a diverging epoch or a better replica.
    var mustSpeakNow: Bool {
        fetched.header.errorCode != .none || fetched.header.divergingEpoch != nil
            || fetched.header.preferredReadReplica >= 0
    }

    /// Whether an incremental response has to include the partition.
    var hasChanges: Bool {
        mustSpeakNow || fetched.byteCount > 0 || fetched.header.highWatermark != interest.sentHighWatermark
            || fetched.header.logStartOffset != interest.sentLogStartOffset
    }
}

extension [PartitionRead] {
    /// Moves the reads that have changes to the front, in their order. Returns their number.
    mutating func moveChangesToFront() -> Int {
        var count = 0
        for place in indices where self[place].hasChanges {
            swapAt(place, count)
            count += 1
        }
        return count
    }

    /// Puts the partitions of each topic together, among the first `count`. Topics stay in the order in which they first occur.
    ///
    /// - Returns: the number of topics.
    mutating func groupByTopic(first count: Int) -> Int {
        let runs = (0..<count).count { $0 == 0 || !self[$0].interest.isSameTopic(as: self[$0 - 1].interest) }
        // A topic can come up again only if there are at least three runs.
        guard runs > 2 else { return runs }
        var ranks: [FetchKey: Int] = [:]
        for place in 0..<count {
            var key = self[place].interest.target.key
            key.partition = 0
            if ranks[key] == nil { ranks[key] = ranks.count }
            self[place].topicRank = ranks[key] ?? 0
        }
        if ranks.count < runs { self[..<count].sort { $0.topicRank < $1.topicRank } }
        return ranks.count
    }
}
