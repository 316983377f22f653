extension TopicKey {
    /// The keys that decide which records retention and compaction may remove. When records move to other brokers, the
    /// values of these keys have to go with them, also if they are only the defaults of the old brokers.
    public static let retentionKeys: [TopicKey] = [
        .cleanupPolicy, .retentionMs, .retentionBytes, .deleteRetentionMs, .minCompactionLagMs, .maxCompactionLagMs,
    ]

    /// The keys that decide how much of a tiered topic stays on the disks.
    public static let localRetentionKeys: [TopicKey] = [.localRetentionMs, .localRetentionBytes]

    /// Both of these lists, and the key that decides how soon a log is compacted.
    public static let cleanupKeys = retentionKeys + localRetentionKeys + [.minCleanableDirtyRatio]
}

extension LiveSettings {
    /// `offsets.retention.minutes`, or its lower bound if that is higher.
    public var offsetsRetentionMinutes: Int64 {
        max(self[.offsetsRetentionMinutes], self[.offsetsMinRetentionMinutes])
    }
}
