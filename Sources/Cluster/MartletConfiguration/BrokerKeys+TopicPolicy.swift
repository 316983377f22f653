extension BrokerSetting<String> {
    public static let topicPolicyNamePattern = Self(
        string(
            "martlet.topic.policy.name.pattern", "", .regularExpression, update: .clusterWide,
            about: "Pattern that the whole name of a new topic has to match; empty: any name."))

    public static let topicPolicyUndeletablePattern = Self(
        string(
            "martlet.topic.policy.undeletable.pattern", "", .regularExpression, update: .clusterWide,
            about: "Pattern for the whole names of the topics that cannot be deleted; empty: none."))

    public static let topicPolicyExemptPattern = Self(
        string(
            "martlet.topic.policy.exempt.pattern", "", .regularExpression, update: .clusterWide,
            about: "Pattern for the whole names of the topics that are exempt from the name pattern and the bounds."))
}

extension BrokerSetting<Int64?> {
    public static let topicPolicyMinPartitions = Self(
        int(
            "martlet.topic.policy.min.partitions", nil, .atLeast(1), update: .clusterWide,
            about: "Fewest partitions that a topic may have."))

    public static let topicPolicyMaxPartitions = Self(
        int(
            "martlet.topic.policy.max.partitions", nil, .atLeast(1), update: .clusterWide,
            about: "Most partitions that a topic may have."))

    public static let topicPolicyMinReplicas = Self(
        short(
            "martlet.topic.policy.min.replicas", nil, .atLeast(1), update: .clusterWide,
            about: "Fewest replicas that a partition may have."))

    public static let topicPolicyMaxReplicas = Self(
        short(
            "martlet.topic.policy.max.replicas", nil, .atLeast(1), update: .clusterWide,
            about: "Most replicas that a partition may have."))

    public static let topicPolicyMinRetentionMs = Self(
        long(
            "martlet.topic.policy.min.retention.ms", nil, .atLeast(0), update: .clusterWide,
            about: "Lowest retention.ms that a topic may have, by its own setting or by the default."))

    public static let topicPolicyMaxRetentionMs = Self(
        long(
            "martlet.topic.policy.max.retention.ms", nil, .atLeast(0), update: .clusterWide,
            about: "Highest retention.ms that a topic may have; it also forbids -1."))

    public static let topicPolicyMinRetentionBytes = Self(
        long(
            "martlet.topic.policy.min.retention.bytes", nil, .atLeast(0), update: .clusterWide,
            about: "Lowest retention.bytes that a topic may have, by its own setting or by the default."))

    public static let topicPolicyMaxRetentionBytes = Self(
        long(
            "martlet.topic.policy.max.retention.bytes", nil, .atLeast(0), update: .clusterWide,
            about: "Highest retention.bytes that a topic may have; it also forbids -1."))
}

extension BrokerKeys {
    /// The rules for topics, which take the place of Kafka's policy classes (KIP-108, KIP-133).
    public static let topicPolicy = definitions(
        .topicPolicyNamePattern, .topicPolicyMinPartitions, .topicPolicyMaxPartitions, .topicPolicyMinReplicas,
        .topicPolicyMaxReplicas, .topicPolicyMinRetentionMs, .topicPolicyMaxRetentionMs, .topicPolicyMinRetentionBytes,
        .topicPolicyMaxRetentionBytes, .topicPolicyUndeletablePattern, .topicPolicyExemptPattern)
}
