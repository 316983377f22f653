extension BrokerConfiguration {
    /// The settings for compacting topics whose cleanup policy is `compact`.
    public struct Compaction: Sendable, Equatable {
        public let isEnabled: Bool
        /// The number of logs that are compacted at the same time.
        public let threads: Int
        /// The time between two searches for logs to compact, in milliseconds.
        public let backoff: Int64
        /// The size of the tables of keys of all threads together, in bytes.
        public let mapBytes: Int
        /// The part of a table that may be filled, from 0 to 1.
        public let mapLoadFactor: Double
        /// The size of the buffers of all threads together, in bytes.
        public let bufferBytes: Int
        /// The number of bytes that all threads together may read and write per second; nil for no limit.
        public let bytesPerSecond: Double?

        init(_ settings: BrokerSettings) {
            isEnabled = settings[.logCleanerEnable]
            threads = Int(settings[.logCleanerThreads])
            backoff = settings[.logCleanerBackoffMs]
            mapBytes = Int(settings[.logCleanerDedupeBufferSize])
            mapLoadFactor = settings[.logCleanerIoBufferLoadFactor]
            bufferBytes = Int(settings[.logCleanerIoBufferSize])
            let rate = settings[.logCleanerIoMaxBytesPerSecond]
            bytesPerSecond = rate > 0 && rate < 1e15 ? rate : nil
        }
    }
}
