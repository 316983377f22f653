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

/// One partition of a running fetch. A class, because copying its result would be costly.
final class PartitionRead {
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

    init(_ interest: FetchInterest) {
        self.interest = interest
        fetched = FetchedPartition(index: interest.target.wanted.index, error: .none)
    }

    /// Whether the response has to be sent at once, because of an error, a diverging epoch or a better replica.
    var mustSpeakNow: Bool {
        let header = fetched.header
        return header.errorCode != .none || header.divergingEpoch != nil || header.preferredReadReplica >= 0
    }

    /// Whether an incremental response has to include the partition.
    var hasChanges: Bool {
        mustSpeakNow || fetched.records != nil || fetched.header.highWatermark != interest.sentHighWatermark
            || fetched.header.logStartOffset != interest.sentLogStartOffset
    }
}
