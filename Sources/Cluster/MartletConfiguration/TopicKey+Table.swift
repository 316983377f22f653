extension TopicKey {
    static let compressionTypes = ["uncompressed", "zstd", "lz4", "snappy", "gzip", "producer"]
    static let cleanupPolicies = ["compact", "delete"]

    static let definitions: [TopicKey: ConfigurationKey] = {
        var definitions: [TopicKey: ConfigurationKey] = [:]
        let tables = [
            timeAndSize, content, replication, compaction, elections, throttles, mirrors, schemas, remote.withoutEffect,
        ]
        for key in tables.joined() {
            guard let name = TopicKey(rawValue: key.name) else { preconditionFailure("\(key.name) is no topic key") }
            definitions[name] = key
        }
        return definitions
    }()

    private static let timeAndSize: [ConfigurationKey] = [
        list(
            "cleanup.policy", "delete", .elements(cleanupPolicies), update: .clusterWide,
            about: """
                What happens to old data: delete by age and size, compact to each key's last value, both, or (empty) \
                neither.
                """),
        long(
            "retention.ms", 604_800_000, .atLeast(-1), update: .clusterWide,
            about: "Milliseconds that data is kept before its segment may be deleted; -1: no limit."),
        long(
            "retention.bytes", -1, update: .clusterWide,
            about: "Bytes that a partition may have before its oldest segments are deleted; -1: no limit."),
        int(
            "segment.bytes", 1_073_741_824, .atLeast(1_048_576), update: .clusterWide,
            about: "Largest size in bytes of a segment (a file of a partition's log); then a new segment begins."),
        long(
            "segment.ms", 604_800_000, .atLeast(1), update: .clusterWide,
            about: "Milliseconds after which a segment is closed even if it is not full."),
        long(
            "segment.jitter.ms", 0, .atLeast(0), update: .clusterWide,
            about: """
                Largest random time in ms taken off segment.ms, so that not all partitions close segments at once.
                """),
        int(
            "segment.index.bytes", 10_485_760, .atLeast(4), update: .clusterWide,
            about: "Largest size of a segment's index in bytes; a full index begins a new segment."),
        int(
            "index.interval.bytes", 4096, .atLeast(0), update: .clusterWide,
            about: "Bytes of records between two entries of a segment's index."),
        long(
            "file.delete.delay.ms", 60_000, .atLeast(0), update: .clusterWide,
            about: "Milliseconds that a deleted segment's files stay on disk."),
        long(
            "flush.messages", 1, .atLeast(1), update: .clusterWide,
            about: """
                Number of records after which a partition is synced to disk. 1: each record before it is \
                acknowledged; above 1, a power failure can lose acknowledged records.
                """),
        long(
            "flush.ms", Int64.max, .atLeast(0), update: .clusterWide,
            about: "Milliseconds after which records are synced to disk at the latest, if flush.messages is above 1."),
        boolean(
            "preallocate", false, update: .clusterWide,
            about: "Whether the file of a new segment reserves its full size on the disk at once."),
    ]

    private static let content: [ConfigurationKey] = [
        int(
            "max.message.bytes", 1_048_588, .atLeast(0), update: .clusterWide,
            about: "Largest record batch that a producer may send, in bytes after compression."),
        string(
            "compression.type", "producer", .oneOf(compressionTypes), update: .clusterWide,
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
        string(
            "message.timestamp.type", "CreateTime", .oneOf(["CreateTime", "LogAppendTime"]), update: .clusterWide,
            about: "Who sets the timestamps of records: the producer (CreateTime) or the broker (LogAppendTime)."),
        long(
            "message.timestamp.before.max.ms", Int64.max, .atLeast(0), update: .clusterWide,
            about: "Milliseconds that the timestamp of a new record may be behind the broker's clock."),
        long(
            "message.timestamp.after.max.ms", 3_600_000, .atLeast(0), update: .clusterWide,
            about: "Milliseconds that the timestamp of a new record may be ahead of the broker's clock."),
    ]

    private static let compaction: [ConfigurationKey] = [
        long(
            "delete.retention.ms", 86_400_000, .atLeast(0), update: .clusterWide,
            about: "Milliseconds that a tombstone (a record that deletes its key) stays in a compacted topic."),
        long(
            "min.compaction.lag.ms", 0, .atLeast(0), update: .clusterWide,
            about: "Milliseconds that a new record in a compacted topic is not compacted."),
        long(
            "max.compaction.lag.ms", Int64.max, .atLeast(1), update: .clusterWide,
            about: "Milliseconds after which a record in a compacted topic is compacted at the latest."),
        double(
            "min.cleanable.dirty.ratio", "0.5", .ratio(0, 1), update: .clusterWide,
            about: "Share of a log, from 0 to 1, that must be uncompacted before the log is compacted."),
    ]

    private static let replication: [ConfigurationKey] = [
        int(
            "min.insync.replicas", 1, .atLeast(1), update: .clusterWide,
            about: "Number of in-sync replicas below which a partition refuses writes with acks=all.")
    ]

    private static let elections: [ConfigurationKey] = [
        boolean(
            "unclean.leader.election.enable", false, update: .clusterWide,
            about: "Whether a replica that may lack acknowledged records may become leader when no other is left.")
    ]

    private static let throttles: [ConfigurationKey] = [
        list(
            "leader.replication.throttled.replicas", "", .throttledReplicas, update: .clusterWide,
            about: "Leaders limited by leader.replication.throttled.rate: partition:broker pairs; *: all."),
        list(
            "follower.replication.throttled.replicas", "", .throttledReplicas, update: .clusterWide,
            about: "Followers limited by follower.replication.throttled.rate: partition:broker pairs; *: all."),
    ]

    private static let mirrors: [ConfigurationKey] = [
        string(
            "martlet.mirror.origins", "", update: .clusterWide,
            about:
                "Set by a mirror: the ids of the clusters that this copy has come through. No mirror copies it back there."
        )
    ]

    private static let schemas: [ConfigurationKey] = ["key", "value"].flatMap { part in
        withConfluentAlias(
            "\(part).schema.validation", "false", .oneOfIgnoringCase(SchemaValidation.Level.allCases.map(\.rawValue)),
            about: "true: a \(part) has to name a schema that is registered for the topic; full: it also has to fit it."
        )
            + withConfluentAlias(
                "\(part).subject.name.strategy", SubjectNameStrategy.topicName.rawValue,
                .oneOf(SubjectNameStrategy.spellings),
                about: "How validation names the subject of a \(part): by the topic, by the record's type, or by both.")
    }

    private static func withConfluentAlias(
        _ name: String, _ standard: String, _ allowed: AllowedValues, about: String
    ) -> [ConfigurationKey] {
        [
            string("martlet.\(name)", standard, allowed, update: .clusterWide, about: about),
            string(
                "confluent.\(name)", standard, allowed, update: .clusterWide,
                about: "Another name of martlet.\(name), which counts if both are set."),
        ]
    }

    private static let remote: [ConfigurationKey] = [
        boolean(
            "remote.storage.enable", false, update: .clusterWide,
            about: "Whether full segments of the topic are copied to remote storage."),
        long(
            "local.retention.ms", -2, .atLeast(-2), update: .clusterWide,
            about: "Milliseconds that segments in remote storage are kept on the broker too; -2: as retention.ms."),
        long(
            "local.retention.bytes", -2, .atLeast(-2), update: .clusterWide,
            about: "Bytes of a partition in remote storage that the broker keeps too; -2: as retention.bytes."),
        boolean(
            "remote.log.copy.disable", false, update: .clusterWide,
            about: "Whether the topic's segments are no longer copied to remote storage; those in it stay readable."),
        boolean(
            "remote.log.delete.on.disable", false, update: .clusterWide,
            about: "Whether segments in remote storage are deleted when remote.storage.enable is turned off."),
    ]
}
