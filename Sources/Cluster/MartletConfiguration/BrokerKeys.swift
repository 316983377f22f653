/// The keys of a broker.
public enum BrokerKeys {
    /// All keys, sorted by name.
    public static let all: [ConfigurationKey] = byName.values.sorted { $0.name < $1.name }

    /// The key with this name; nil if it is unknown.
    public static func key(_ name: String) -> ConfigurationKey? { byName[name] }

    private static let byName: [String: ConfigurationKey] = {
        let tables = [
            identity, log, network, replication, cleaner, groups, shareAndStreamsGroups, coordinators, quorum, tiered,
            quotas, operations, telemetry, security, tls, javaTLS, sasl, singleSignOn, access, observability, cluster,
            followers,
            registry,
            transactions, remote, balancer, scrubber, topicPolicy, topicDefaults,
        ]
        return Dictionary(uniqueKeysWithValues: tables.joined().map { ($0.name, $0) })
    }()

    /// The keys for the defaults of topics, which are declared with the topics' keys.
    private static let topicDefaults = TopicKey.allCases.flatMap { $0.brokerKeys.map(\.definition) }

    /// The prefixes of names for listeners and plug-ins. Such names are accepted, but have no effect.
    static let openPrefixes = ["listener.name.", "rsm.config.", "rlmm.config."]

    /// Returns advice for a key that Kafka 4.0 has removed; nil for any other name.
    static func removal(of name: String) -> String? {
        if name.hasPrefix("zookeeper.") { return "there is no ZooKeeper any more" }
        if name.hasPrefix("password.encoder.") { return "passwords are not encoded any more" }
        return removed[name]
    }

    private static let removed = [
        "inter.broker.protocol.version": "metadata.version took its place",
        "log.message.format.version": "there is one message format",
        "log.message.downconversion.enable": "there is one message format",
        "log.message.timestamp.difference.max.ms":
            "use log.message.timestamp.before.max.ms and log.message.timestamp.after.max.ms",
        "control.plane.listener.name": "there is no control plane listener",
        "delegation.token.master.key": "use delegation.token.secret.key",
        "offsets.commit.required.acks": "commits always wait for all replicas",
        "reserved.broker.max.id": "every broker sets its node.id",
        "broker.id.generation.enable": "every broker sets its node.id",
        "leader.imbalance.per.broker.percentage": "leadership goes back whenever it can",
        "controlled.shutdown.max.retries": "a stopping broker tries until it is done",
        "controlled.shutdown.retry.backoff.ms": "a stopping broker tries until it is done",
    ]
}
