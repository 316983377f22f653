extension BrokerSetting<Bool> {
    public static let telemetryEnable = Self(
        boolean(
            "martlet.telemetry.enable", true,
            about: "Whether the broker offers clients the APIs by which they push their metrics (KIP-714)."))
}

extension BrokerSetting<Int64> {
    public static let telemetryMaxBytes = Self(
        int(
            "telemetry.max.bytes", 1_048_576, .atLeast(1),
            about: "Largest size in bytes of the metrics that a client may push at a time, also when decompressed."))

    public static let telemetryIdleIntervalMs = Self(
        int(
            "martlet.telemetry.idle.interval.ms", 30_000, .atLeast(100), update: .clusterWide,
            about: "Milliseconds after which a client without a subscription to its metrics asks for one again."))

    public static let metricsClients = Self(
        int(
            "martlet.metrics.clients", 0, .atLeast(0), update: .clusterWide,
            about: "Number of client instances whose pushed metrics have series in /metrics."))
}

extension BrokerKeys {
    static let telemetry = definitions(.telemetryEnable, .telemetryMaxBytes, .telemetryIdleIntervalMs, .metricsClients)
}
