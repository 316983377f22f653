extension BrokerSetting<Int64> {
    public static let scrubberBytesPerSecond = Self(
        long(
            "martlet.scrubber.bytes.per.second", 8 << 20, .atLeast(0), update: .clusterWide,
            about: "Bytes per second that a broker reads in the background to find damage; 0 turns that off."))

    public static let scrubberIntervalMs = Self(
        long(
            "martlet.scrubber.interval.ms", 86_400_000, .atLeast(100), update: .clusterWide,
            about: "Milliseconds from the end of one pass of the scrubber to the start of the next."))
}

extension BrokerKeys {
    static let scrubber = definitions(.scrubberBytesPerSecond, .scrubberIntervalMs)
}
