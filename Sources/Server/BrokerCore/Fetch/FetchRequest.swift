import MartletBytes
import MartletKafkaProtocol
import MartletPartitions
import MartletRuntime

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

/// One partition of a running fetch. It is passed `inout` even where it is only read: the compiler would copy it, which
/// costs more than the read.
struct PartitionRead {
    enum Source {
        case here(HostedPartition)
        case shard(ShardIndex, TopicIDPartition)
        /// The partition is not on this broker, does not exist, or is known to be idle.
        case notRead
    }

    let interest: FetchInterest
    var source = Source.notRead
    /// The result of the read; empty until then.
    var fetched: FetchedPartition
    /// Where its topic stands in the response, if the partitions had to be sorted for that.
    var topicRank = 0

    init(_ interest: FetchInterest) {
        self.interest = interest
        fetched = FetchedPartition(index: interest.target.wanted.index)
    }

    /// Whether the response has nothing but the partition's offsets.
    var isIdle: Bool { fetched.byteCount == 0 && !fetched.wasLeftOut && !fetched.isRemote && !needsResponseNow }

    /// Whether the response has to be sent at once, because of an error, a diverging epoch or a better replica.
    var needsResponseNow: Bool {
        fetched.header.errorCode != .none || fetched.header.divergingEpoch != nil
            || fetched.header.preferredReadReplica >= 0
    }

    var hasRemoteRecords: Bool { fetched.isRemote && fetched.byteCount > 0 }

    /// Whether an incremental response has to include the partition.
    var hasChanges: Bool {
        needsResponseNow || fetched.byteCount > 0 || fetched.header.highWatermark != interest.sentHighWatermark
            || fetched.header.logStartOffset != interest.sentLogStartOffset
    }
}

extension FetchedPartition {
    /// The bytes of the records that are copied into the response, and not sent from their file.
    var copiedBytes: Int { sendableCount >= HostedPartition.fileThreshold ? byteCount - sendableCount : byteCount }
}

extension [PartitionRead] {
    /// Moves the reads that have changes to the front, in their order. Returns their number.
    mutating func moveChangesToFront() -> Int {
        var count = 0
        for index in indices where self[index].hasChanges {
            swapAt(index, count)
            count += 1
        }
        return count
    }

    /// Puts the partitions of each topic together, among the first `count`. Topics stay in the order in which they
    /// first occur.
    ///
    /// - Returns: the number of topics.
    mutating func groupByTopic(first count: Int) -> Int {
        guard count > 1 else { return count }
        // A run is a sequence of neighbours with the same topic.
        var runs = 1
        for index in 1..<count where !self[index].interest.isSameTopic(as: self[index - 1].interest) { runs += 1 }
        // A topic can come up again only if there are at least three runs.
        guard runs > 2 else { return runs }
        var ranks: [FetchKey: Int] = [:]
        for index in 0..<count {
            var topic = self[index].interest.target.key
            topic.partition = 0
            let rank = ranks[topic] ?? ranks.count
            if rank == ranks.count { ranks[topic] = rank }
            self[index].topicRank = rank
        }
        if ranks.count < runs { self[..<count].sort { $0.topicRank < $1.topicRank } }
        return ranks.count
    }
}
