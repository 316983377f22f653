import LogStorage
public import MartletConfiguration
public import Records

/// A topic's configuration in the forms in which the parts of a partition read it.
struct PartitionRules {
    let preparer: BatchPreparer
    let log: LogConfiguration
    let minimumInSyncReplicas: Int
    let leaderThrottle: ThrottledReplicas
    let followerThrottle: ThrottledReplicas
    /// Whether either of them names any replica.
    let hasThrottles: Bool
    var verification: VerificationRules { preparer.rules }
    var flushMessages: Int64 { log.flushMessages }

    init(_ topic: TopicConfiguration, logs: BrokerConfiguration.Logs) {
        preparer = BatchPreparer(topic, logs: logs)
        log = PartitionRules.log(topic)
        minimumInSyncReplicas = max(topic.minInSyncReplicas, 1)
        leaderThrottle = topic.leaderThrottledReplicas
        followerThrottle = topic.followerThrottledReplicas
        hasThrottles = leaderThrottle != .none || followerThrottle != .none
    }

    private static func log(_ topic: TopicConfiguration) -> LogConfiguration {
        var log = LogConfiguration()
        log.segmentBytes = topic.segmentBytes
        log.segmentMs = topic.segmentMilliseconds
        log.segmentJitterMs = topic.segmentJitterMilliseconds
        log.segmentIndexBytes = topic.segmentIndexBytes
        log.indexIntervalBytes = topic.indexIntervalBytes
        log.retentionMs = topic.retentionMilliseconds ?? -1
        log.retentionBytes = topic.retentionBytes ?? -1
        log.cleanupPolicy = []
        if topic.cleanupPolicy.contains(.delete) { log.cleanupPolicy.insert(.delete) }
        if topic.cleanupPolicy.contains(.compact) { log.cleanupPolicy.insert(.compact) }
        log.deleteRetentionMs = topic.deleteRetentionMilliseconds
        log.minCompactionLagMs = topic.minCompactionLagMilliseconds
        log.maxCompactionLagMs = topic.maxCompactionLagMilliseconds
        log.minCleanableDirtyRatio = topic.minCleanableDirtyRatio
        log.flushMessages = topic.flushMessages
        log.flushMs = topic.flushMilliseconds
        log.fileDeleteDelayMs = topic.fileDeleteDelayMilliseconds
        log.preallocate = topic.preallocate
        log.maxMessageBytes = topic.maxMessageBytes
        return log
    }
}

extension BatchPreparer {
    /// The preparer for the batches of a topic.
    public init(_ topic: TopicConfiguration, logs: BrokerConfiguration.Logs) {
        var verification = VerificationRules()
        verification.maximumBatchSize = topic.maxMessageBytes
        verification.timestampType = topic.messageTimestampType == .logAppendTime ? .logAppendTime : .createTime
        verification.timestampBeforeMaxMs = topic.messageTimestampBeforeMaxMilliseconds
        verification.timestampAfterMaxMs = topic.messageTimestampAfterMaxMilliseconds
        verification.requiresKeys = topic.cleanupPolicy.contains(.compact)
        verification.verifiesCompressed = logs.verifiesCompressed
        verification.maximumDecompressedSize = logs.maximumDecompressedBytes
        let (compression, level) = Self.codec(topic)
        self.init(rules: verification, compression: compression, level: level)
    }

    private static func codec(_ topic: TopicConfiguration) -> (Compression?, Int?) {
        switch topic.compressionType {
        case .producer: (nil, nil)
        case .uncompressed: (Compression.none, nil)
        case .gzip: (.gzip, Int(topic.gzipLevel))
        case .snappy: (.snappy, nil)
        case .lz4: (.lz4, Int(topic.lz4Level))
        case .zstd: (.zstd, Int(topic.zstdLevel))
        }
    }
}
