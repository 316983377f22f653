extension BrokerSetting<Bool> {
    public static let logCleanerEnable = Self(
        boolean("log.cleaner.enable", true, about: "Whether topics with the cleanup policy compact are compacted."))
}

extension BrokerSetting<Int64> {
    public static let logCleanerThreads = Self(
        int(
            "log.cleaner.threads", 1, .atLeast(0), update: .clusterWide,
            about: "Number of threads that compact logs; 0: no log is compacted."))

    public static let logCleanerBackoffMs = Self(
        long(
            "log.cleaner.backoff.ms", 15_000, .atLeast(0), update: .clusterWide,
            about: "Milliseconds between two checks for logs to compact."))

    public static let logCleanerDedupeBufferSize = Self(
        long(
            "log.cleaner.dedupe.buffer.size", 134_217_728, update: .clusterWide,
            about: "Memory in bytes for the offset maps with which logs are compacted, for all threads together."))

    public static let logCleanerIoBufferSize = Self(
        int(
            "log.cleaner.io.buffer.size", 524_288, .atLeast(0), update: .clusterWide,
            about: "Memory in bytes for reading and writing logs during compaction, for all threads together."))
}

extension BrokerSetting<Double> {
    public static let logCleanerIoBufferLoadFactor = Self(
        double(
            "log.cleaner.io.buffer.load.factor", "0.9", update: .clusterWide,
            about: "Fraction of log.cleaner.dedupe.buffer.size that may be filled with keys, from 0 to 1."))

    public static let logCleanerIoMaxBytesPerSecond = Self(
        double(
            "log.cleaner.io.max.bytes.per.second", "1.7976931348623157E308", update: .clusterWide,
            about: "Bytes per second that compaction may read and write, for all threads together."))
}

extension BrokerKeys {
    static let cleaner = definitions(
        .logCleanerEnable, .logCleanerThreads, .logCleanerBackoffMs, .logCleanerDedupeBufferSize,
        .logCleanerIoBufferLoadFactor, .logCleanerIoBufferSize, .logCleanerIoMaxBytesPerSecond)
}
