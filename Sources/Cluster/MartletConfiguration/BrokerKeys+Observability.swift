extension BrokerSetting<[String]> {
    public static let httpListeners = Self(
        list(
            "martlet.http.listeners", "",
            about: """
                Addresses that serve the console, the HTTP API, /metrics and /health: host:port or https://host:port, \
                comma separated; empty: none.
                """))

    public static let consoleHosts = Self(
        list(
            "martlet.console.hosts", "",
            about: """
                Names by which the console is reached without TLS or through a proxy, besides localhost, IP addresses \
                and those in martlet.http.listeners.
                """))
}

extension BrokerSetting<Bool> {
    public static let consoleEnable = Self(
        boolean(
            "martlet.console.enable", true, about: "Whether martlet.http.listeners serve the console and the HTTP API.")
    )

    public static let consoleAnonymousRemote = Self(
        boolean(
            "martlet.console.anonymous.remote", false,
            about: """
                Whether other machines may use the console and the HTTP API without a login, if a listener of Kafka's \
                protocol needs none.
                """))
}

extension BrokerSetting<Int64> {
    public static let metricsTopics = Self(
        int(
            "martlet.metrics.topics", 1_000, .atLeast(0),
            about: "Number of topics with series of their own in /metrics; all others are summed up."))

    public static let metricsPartitions = Self(
        int(
            "martlet.metrics.partitions", 10_000, .atLeast(0),
            about: """
                Number of partitions with series of their own in /metrics; all others are summed up. The same number \
                limits the partitions in the series of groups.
                """))

    public static let metricsGroups = Self(
        int(
            "martlet.metrics.groups", 1_000, .atLeast(0),
            about: "Number of groups whose members, offsets and lag have series of their own in /metrics."))
}

extension BrokerKeys {
    static let observability = definitions(
        .httpListeners, .consoleEnable, .consoleAnonymousRemote, .consoleHosts, .metricsTopics, .metricsPartitions,
        .metricsGroups)
}
