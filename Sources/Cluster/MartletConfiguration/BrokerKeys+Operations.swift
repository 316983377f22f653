extension BrokerSetting<Int64> {
    public static let stateMaxBytes = Self(
        long(
            "martlet.state.max.bytes", 448 << 20, .atLeast(1), update: .clusterWide,
            about: """
                Memory in bytes of each of the budgets for groups, producer ids, transactional ids and the keys of \
                ordered queues. New groups and ids are refused at half of it.
                """))

    public static let quotaWindowNum = Self(
        int("quota.window.num", 11, .atLeast(1), about: "Number of samples over which client quotas are measured."))

    public static let quotaWindowSizeSeconds = Self(
        int(
            "quota.window.size.seconds", 1, .atLeast(1),
            about: "Length in seconds of each sample over which client quotas are measured."))

    public static let controllerQuotaWindowNum = Self(
        int(
            "controller.quota.window.num", 11, .atLeast(1),
            about: "Number of samples over which quotas for creating and deleting partitions are measured."))

    public static let controllerQuotaWindowSizeSeconds = Self(
        int(
            "controller.quota.window.size.seconds", 1, .atLeast(1),
            about: "Length in seconds of each sample for quotas on creating and deleting partitions."))

    public static let replicaAlterLogDirsIoMaxBytesPerSecond = Self(
        long(
            "replica.alter.log.dirs.io.max.bytes.per.second", Int64.max, .atLeast(0), update: .clusterWide,
            about: "Bytes per second that the broker may copy when it moves replicas between its log directories."))

    public static let leaderReplicationThrottledRate = Self(
        long(
            "leader.replication.throttled.rate", Int64.max, .atLeast(0), update: .clusterWide,
            about: "Bytes per second that the broker may send to followers of leader.replication.throttled.replicas."))

    public static let followerReplicationThrottledRate = Self(
        long(
            "follower.replication.throttled.rate", Int64.max, .atLeast(0), update: .clusterWide,
            about: "Bytes per second that the broker may fetch for follower.replication.throttled.replicas."))
}

/// The broker only stores this setting. The commands that move partitions write and read it.
private let throttleBackup = string(
    "martlet.reassignment.throttled.backup", "", update: .perBroker,
    about: "Where --throttle of 'martlet cluster' saves the broker's own throttle while partitions move.")

extension BrokerKeys {
    static let quotas =
        definitions(
            .stateMaxBytes, .quotaWindowNum, .quotaWindowSizeSeconds, .controllerQuotaWindowNum,
            .controllerQuotaWindowSizeSeconds,
            .replicaAlterLogDirsIoMaxBytesPerSecond, .leaderReplicationThrottledRate, .followerReplicationThrottledRate)
        + [throttleBackup]

    static let operations: [ConfigurationKey] = [
        int(
            "socket.send.buffer.bytes", 102_400,
            about: "Size of a socket's send buffer in bytes; -1: the system's default."),
        int(
            "replication.quota.window.num", 11, .atLeast(1),
            about: "Number of samples over which replication quotas are measured."),
        int(
            "replication.quota.window.size.seconds", 1, .atLeast(1),
            about: "Length in seconds of each sample over which replication quotas are measured."),
        int(
            "alter.log.dirs.replication.quota.window.num", 11, .atLeast(1),
            about: "Number of samples over which moves of replicas between log directories are measured."),
        int(
            "alter.log.dirs.replication.quota.window.size.seconds", 1, .atLeast(1),
            about: "Length in seconds of each sample for moves of replicas between log directories."),
        className("client.quota.callback.class", about: "Java class that decides the quotas of clients."),
        className("create.topic.policy.class.name", about: "Java class that may refuse the creation of a topic."),
        className("alter.config.policy.class.name", about: "Java class that may refuse a change of configuration."),
        list(
            "metric.reporters", "org.apache.kafka.common.metrics.JmxReporter", update: .clusterWide,
            about: "Java classes that report metrics."),
        int("metrics.num.samples", 2, .atLeast(1), about: "Number of samples from which a metric is computed."),
        long(
            "metrics.sample.window.ms", 30_000, .atLeast(1),
            about: "Length in milliseconds of each sample from which a metric is computed."),
        string(
            "metrics.recording.level", "INFO",
            about: "Which metrics are recorded: INFO for the most important, DEBUG for more, TRACE for all."),
        list("kafka.metrics.reporters", "", about: "Java classes that report Kafka's older (Yammer) metrics."),
        int(
            "kafka.metrics.polling.interval.secs", 10, .atLeast(1),
            about: "Seconds between two reports by the classes of kafka.metrics.reporters."),
        long(
            "socket.connection.setup.timeout.ms", 10_000,
            about: "Milliseconds that the broker waits for a connection to another broker; more after each failure."),
        long(
            "socket.connection.setup.timeout.max.ms", 30_000,
            about: "Longest time in ms that the broker waits for a connection to another broker after failures."),
    ].withoutEffect
}
