import MartletBytes
import MartletDiskScheduler
import MartletKafkaProtocol
import MartletMetrics
import MartletPartitions
import MartletQuotas
import MartletRuntime

/// The metrics of one shard.
struct ShardReport: Sendable {
    var apis: [ApiKey: ApiCounts] = [:]
    var topics: [(name: String, counts: TopicCounts)] = []
    /// The sums of topics without series of their own, and of deleted topics.
    var otherTopics = TopicCounts()
    var retiredTopics = TopicCounts()
    var partitions: [PartitionReport] = []
    var otherPartitions = PartitionSums()
    var audit = AuditCounts()

    var disk: DiskStatistics
    var loop: EventLoopStatistics
    var memory = MemoryReport()
    /// Open connections by listener.
    var connections: [String: Int] = [:]
    var fetchSessions = 0
    var fetchSessionPartitions = 0
    var fetchSessionEvictions = 0
    var parkedFetches = 0
    var pendingProduces = 0
    /// The broker-wide usage of quotas, as known to this shard.
    var quotas: [QuotaUsage<QuotaKey>.Measure] = []
    var partitionCount = 0
    /// Partitions that accept no writes after one failed.
    var failedPartitions = 0
    var producerIDs = 0
    /// Log directories that accept no writes after an error.
    var failedDirectories: Set<DirectoryIndex> = []
    var compaction = CompactionReport()
    /// By log directory.
    var damage: [DirectoryIndex: DamageCount] = [:]
}

struct PartitionReport: Sendable {
    let topic: String
    let partition: Int32
    let sizeBytes: Int64
    let segments: Int
    let logStartOffset: Int64
    let logEndOffset: Int64
    let highWatermark: Int64
    let lastStableOffset: Int64
}

/// The sums of partitions without series of their own.
struct PartitionSums: Sendable {
    var count = 0
    var sizeBytes: Int64 = 0
    var segments = 0
}

struct MemoryReport: Sendable {
    /// Identifies the budget. Shards that share one report the same value.
    var budget: ObjectIdentifier?
    var used = 0
    var limit = 0
}

/// Damage that was found while logs were read.
struct DamageCount: Sendable {
    var partitions = 0
    var offsets: Int64 = 0

    mutating func add(_ other: DamageCount) {
        partitions += other.partitions
        offsets &+= other.offsets
    }
}
