extension BrokerKeys {
    static let observability: [ConfigurationKey] = [
        list(
            "martlet.http.listeners", "",
            about:
                "Addresses that serve the console, the HTTP API, /metrics and /health: host:port or https://host:port, comma separated; empty: none."
        ),
        boolean(
            "martlet.console.enable", true, about: "Whether martlet.http.listeners serve the console and the HTTP API."),
        boolean(
            "martlet.console.anonymous.remote", false,
            about:
                "Whether other machines may use the console and the HTTP API without a login, if a listener of Kafka's protocol needs none."
        ),
        list(
            "martlet.console.hosts", "",
            about:
                "Names by which the console is reached without TLS or through a proxy, besides localhost, IP addresses and those in martlet.http.listeners."
        ),
        int(
            "martlet.metrics.topics", 1_000, .atLeast(0),
            about: "Number of topics with series of their own in /metrics; all others are summed up."),
        int(
            "martlet.metrics.partitions", 10_000, .atLeast(0),
            about: """
                Number of partitions with series of their own in /metrics; all others are summed up. The same number \
                limits the partitions in the series of groups.
                """),
        int(
            "martlet.metrics.groups", 1_000, .atLeast(0),
            about: "Number of groups whose members, offsets and lag have series of their own in /metrics."),
    ]
}

extension BrokerConfiguration {
    /// The settings for the metrics of the broker, and for the addresses that serve them.
    public struct Observability: Sendable {
        /// Empty if HTTP is not served.
        public let httpListeners: [HTTPListener]
        public let hasConsole: Bool
        public let admitsRemoteAnonymous: Bool
        /// In lower case, without ports.
        public let consoleHosts: [String]
        public let maximumTopicSeries: Int
        public let maximumPartitionSeries: Int
        public let maximumGroupSeries: Int
    }
}

extension BrokerConfiguration.Observability {
    init(_ settings: BrokerSettings, _ problems: inout [ConfigurationProblem]) {
        httpListeners = settings.httpListeners("martlet.http.listeners", &problems)
        hasConsole = settings.value(of: "martlet.console.enable") == .boolean(true)
        admitsRemoteAnonymous = settings.value(of: "martlet.console.anonymous.remote") == .boolean(true)
        consoleHosts = (settings.value(of: "martlet.console.hosts")?.list ?? []).map { $0.lowercased() }
        maximumTopicSeries = Int(settings.number("martlet.metrics.topics"))
        maximumPartitionSeries = Int(settings.number("martlet.metrics.partitions"))
        maximumGroupSeries = Int(settings.number("martlet.metrics.groups"))
    }
}
