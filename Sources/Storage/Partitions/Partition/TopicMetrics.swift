public import MartletKafkaProtocol

/// One shard's counters for one topic, or for several together.
public struct TopicCounts: Sendable {
    public init() {}

    public var messagesIn: Int64 = 0
    public var bytesIn: Int64 = 0
    public var bytesOut: Int64 = 0
    /// Of batches that were too large.
    public var bytesRejected: Int64 = 0
    /// Partitions named in produce requests; the same for fetches.
    public var produceRequests: Int64 = 0
    public var failedProduceRequests: Int64 = 0
    public var fetchRequests: Int64 = 0
    public var failedFetchRequests: Int64 = 0

    public mutating func add(_ other: TopicCounts) {
        messagesIn += other.messagesIn
        bytesIn += other.bytesIn
        bytesOut += other.bytesOut
        bytesRejected += other.bytesRejected
        produceRequests += other.produceRequests
        failedProduceRequests += other.failedProduceRequests
        fetchRequests += other.fetchRequests
        failedFetchRequests += other.failedFetchRequests
    }
}

/// The counters of a topic on one shard.
public final class TopicMetrics {
    public let topic: String
    public var counts = TopicCounts()
    public let hasOwnSeries: Bool
    /// Partitions below this number have series of their own.
    public fileprivate(set) var partitionSeries = 0

    fileprivate init(_ topic: String, hasOwnSeries: Bool) {
        self.topic = topic
        self.hasOwnSeries = hasOwnSeries
    }

    public func appended(messages: Int64, bytes: Int) {
        counts.messagesIn &+= messages
        counts.bytesIn &+= Int64(bytes)
    }

    public func rejected(_ error: ErrorCode, bytes: Int) {
        if error == .messageTooLarge || error == .recordListTooLarge { counts.bytesRejected &+= Int64(bytes) }
        if !TopicMetrics.isExpected(error) { counts.failedProduceRequests &+= 1 }
    }

    public func fetched(bytes: Int, _ error: ErrorCode) {
        counts.fetchRequests &+= 1
        counts.bytesOut &+= Int64(bytes)
        if !TopicMetrics.isExpected(error) { counts.failedFetchRequests &+= 1 }
    }

    /// Kafka's counts of failed requests leave out what clients bring about in the normal course of things.
    private static func isExpected(_ error: ErrorCode) -> Bool {
        switch error {
        case .none, .unknownTopicOrPartition, .unknownTopicId, .notLeaderOrFollower, .fencedLeaderEpoch,
            .unknownLeaderEpoch, .offsetOutOfRange, .messageTooLarge, .recordListTooLarge, .kafkaStorageError:
            true
        default: false
        }
    }
}

/// Which topics and partitions have series of their own, so that the number of series is bounded: as many as the limit
/// allows, at the start in the order of their names, then as they are created. A topic keeps what it was given while it
/// exists, so that no counter ever goes back. Every shard sees the same topics in the same order and comes to the same
/// result.
public struct TopicSeries {
    private let maximumTopics: Int
    private let maximumPartitions: Int
    private var topics = 0
    private var partitions = 0
    /// Of topics that are gone, and had no series of their own.
    public private(set) var retiredOthers = TopicCounts()
    /// Of the other topics that are gone.
    public private(set) var retired = TopicCounts()

    public init(maximumTopics: Int, maximumPartitions: Int) {
        self.maximumTopics = maximumTopics
        self.maximumPartitions = maximumPartitions
    }

    public mutating func admit(_ name: String) -> TopicMetrics {
        guard topics < maximumTopics else { return TopicMetrics(name, hasOwnSeries: false) }
        topics += 1
        return TopicMetrics(name, hasOwnSeries: true)
    }

    /// The topic has so many partitions now.
    public mutating func resize(_ topic: TopicMetrics, to count: Int) {
        guard topic.hasOwnSeries, count > topic.partitionSeries else { return }
        let added = min(count - topic.partitionSeries, maximumPartitions - partitions)
        topic.partitionSeries += added
        partitions += added
    }

    public mutating func remove(_ topic: TopicMetrics) {
        guard topic.hasOwnSeries else { return retiredOthers.add(topic.counts) }
        topics -= 1
        partitions -= topic.partitionSeries
        retired.add(topic.counts)
    }
}
