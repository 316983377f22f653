extension BrokerKeys {
    static let log = servedLog + kafkasOwnOfLog.withoutEffect

    private static let kafkasOwnOfLog: [ConfigurationKey] = [
        int(
            "log.flush.offset.checkpoint.interval.ms", 60_000, .atLeast(0),
            about: "Milliseconds between two writes of the recovery points in Kafka. Martlet has a fixed interval."),
        int(
            "log.flush.start.offset.checkpoint.interval.ms", 60_000, .atLeast(0),
            about: "Milliseconds between two writes of the log start offsets in Kafka. Martlet has a fixed interval."),
    ]

    private static let servedLog: [ConfigurationKey] = [
        int(
            "num.partitions", 1, .atLeast(1),
            about: "Number of partitions of a new topic for which no number is given."),
        int(
            "default.replication.factor", 1, .between(1, 32_767),
            about: "Number of replicas of a new topic for which no number is given."),
        boolean(
            "auto.create.topics.enable", true,
            about: "Whether a topic is created when a client asks for one that does not exist."),
        boolean("delete.topic.enable", true, about: "Whether topics may be deleted."),
        int(
            "message.max.bytes", 1_048_588, .atLeast(0), update: .clusterWide,
            about: "Largest record batch that a producer may send, in bytes after compression."),
        string(
            "compression.type", "producer", .oneOf(TopicKey.compressionTypes), update: .clusterWide,
            about: "Codec in which record batches are stored; producer: as the producer compressed them."),
        int(
            "compression.gzip.level", -1, .betweenOr(1, 9, -1), update: .clusterWide,
            about: "Compression level when compression.type is gzip; -1: the library's default."),
        int(
            "compression.lz4.level", 9, .between(1, 17), update: .clusterWide,
            about: "Compression level when compression.type is lz4."),
        int(
            "compression.zstd.level", 3, .between(-131_072, 22), update: .clusterWide,
            about: "Compression level when compression.type is zstd."),
        int(
            "min.insync.replicas", 1, .atLeast(1), update: .clusterWide,
            about: "Number of in-sync replicas below which a partition refuses writes with acks=all."),
        list(
            "log.cleanup.policy", "delete", .elements(TopicKey.cleanupPolicies), update: .clusterWide,
            about: """
                What happens to old data: delete by age and size, compact to each key's last value, both, or (empty) \
                neither.
                """),
        long(
            "log.retention.ms", nil, .atLeast(-1), update: .clusterWide,
            about: """
                Milliseconds that data is kept; -1: no limit. Overrides log.retention.minutes and \
                log.retention.hours.
                """),
        int(
            "log.retention.minutes", nil, .atLeast(-1),
            about: """
                Minutes that data is kept, used when log.retention.ms is not set; -1: no limit. Overrides \
                log.retention.hours.
                """),
        int(
            "log.retention.hours", 168, .atLeast(-1),
            about: """
                Hours that data is kept, used when neither log.retention.ms nor log.retention.minutes is set; -1: no \
                limit.
                """),
        long(
            "log.retention.bytes", -1, update: .clusterWide,
            about: "Bytes that a partition may have before its oldest segments are deleted; -1: no limit."),
        long(
            "log.retention.check.interval.ms", 300_000, .atLeast(1),
            about: "Milliseconds between two searches for segments to delete by age or size."),
        long(
            "log.initial.task.delay.ms", 30_000, .atLeast(0),
            about: "Milliseconds after the start of the broker until it first searches for segments to delete."),
        int(
            "log.segment.bytes", 1_073_741_824, .atLeast(1_048_576), update: .clusterWide,
            about: "Largest size in bytes of a segment (a file of a partition's log); then a new segment begins."),
        long(
            "log.segment.delete.delay.ms", 60_000, .atLeast(0), update: .clusterWide,
            about: "Milliseconds that a deleted segment's files stay on disk."),
        long(
            "log.roll.ms", nil, .atLeast(1), update: .clusterWide,
            about: "Milliseconds after which a segment is closed even if it is not full. Overrides log.roll.hours."),
        int(
            "log.roll.hours", 168, .atLeast(1),
            about: "Hours after which a segment is closed even if it is not full, used when log.roll.ms is not set."),
        long(
            "log.roll.jitter.ms", nil, .atLeast(0), update: .clusterWide,
            about: """
                Largest random time in ms taken off log.roll.ms, so that not all partitions close segments at once. \
                Overrides log.roll.jitter.hours.
                """),
        int(
            "log.roll.jitter.hours", 0, .atLeast(0),
            about: "Largest random time in hours taken off log.roll.ms, used when log.roll.jitter.ms is not set."),
        int(
            "log.index.interval.bytes", 4096, .atLeast(0), update: .clusterWide,
            about: "Bytes of records between two entries of a segment's index."),
        int(
            "log.index.size.max.bytes", 10_485_760, .atLeast(4), update: .clusterWide,
            about: "Largest size of a segment's index in bytes; a full index begins a new segment."),
        long(
            "log.flush.interval.messages", 1, .atLeast(1), update: .clusterWide,
            about: """
                Number of records after which a partition is synced to disk. 1: each record before it is \
                acknowledged; above 1, a power failure can lose acknowledged records.
                """),
        long(
            "log.flush.interval.ms", nil, .atLeast(0), update: .clusterWide,
            about: """
                Milliseconds after which records are synced to disk at the latest. Overrides \
                log.flush.scheduler.interval.ms.
                """),
        long(
            "log.flush.scheduler.interval.ms", Int64.max, .atLeast(0),
            about: """
                Milliseconds after which records are synced to disk at the latest, used when log.flush.interval.ms is \
                not set.
                """),
        string(
            "log.message.timestamp.type", "CreateTime", .oneOf(["CreateTime", "LogAppendTime"]), update: .clusterWide,
            about: "Who sets the timestamps of records: the producer (CreateTime) or the broker (LogAppendTime)."),
        long(
            "log.message.timestamp.before.max.ms", Int64.max, .atLeast(0), update: .clusterWide,
            about: "Milliseconds that the timestamp of a new record may be behind the broker's clock."),
        long(
            "log.message.timestamp.after.max.ms", 3_600_000, .atLeast(0), update: .clusterWide,
            about: "Milliseconds that the timestamp of a new record may be ahead of the broker's clock."),
        boolean(
            "log.preallocate", false, update: .clusterWide,
            about: "Whether the file of a new segment reserves its full size on the disk at once."),
        list(
            "cordoned.log.dirs", "", update: .perBroker,
            about: "Directories of log.dirs that get no new partitions. Listing all of them, or *, has no effect."),
        int(
            "producer.id.expiration.ms", 86_400_000, .atLeast(1), update: .clusterWide,
            about: "Milliseconds after which the broker forgets the sequence numbers of an idle producer."),
        int(
            "producer.id.expiration.check.interval.ms", 600_000, .atLeast(1),
            about: "Milliseconds between two searches for producers idle longer than producer.id.expiration.ms."),
        boolean(
            "martlet.produce.verify.compressed", true,
            about: "Whether the broker unpacks compressed batches from producers to check every record."),
        int(
            "martlet.produce.maximum.decompressed.bytes", 67_108_864, .atLeast(1),
            about: "Largest size in bytes that a compressed batch may have when it is unpacked."),
    ]
}
