import MartletConfiguration

/// How much of its records a topic keeps, by its own settings and the defaults. A value may be `Bounds.unlimited`.
struct Retention {
    /// The settings of a topic on which its retention depends.
    static let keys: [TopicKey] = [.cleanupPolicy, .retentionMs, .retentionBytes]

    let milliseconds: Int64
    /// For each partition.
    let bytes: Int64

    /// Returns nil for a topic that is only compacted: it has no retention.
    ///
    /// - Parameter overrides: the topic's own settings.
    init?(overrides: [String: String], defaults: TopicSettings) {
        var texts: [String: String] = [:]
        for key in Retention.keys {
            texts[key.name] = defaults.effective(key, topic: overrides).text
        }
        let topic = TopicConfiguration.standard.overridden(by: texts)
        guard topic.cleanupPolicy != .compact else { return nil }
        if topic.cleanupPolicy.contains(.delete) {
            milliseconds = topic.retentionMilliseconds ?? Bounds.unlimited
            bytes = topic.retentionBytes ?? Bounds.unlimited
        } else {
            // An empty `cleanup.policy` keeps everything, whatever the other two settings say.
            milliseconds = Bounds.unlimited
            bytes = Bounds.unlimited
        }
    }
}
