public import MartletBytes
public import MartletRuntime

/// The compaction statistics of one shard's logs.
public struct CompactionReport: Sendable {
    public init() {}

    /// Of the last pass in each log directory, by its index.
    public var passes: [DirectoryIndex: Pass] = [:]
    /// The largest share of dirty bytes that the last look found in a log of each directory, from 0 to 1.
    public var dirtyRatios: [DirectoryIndex: Double] = [:]
    /// When a log to compact was looked for last.
    public var lastLook: MonotonicTime?
    /// Partitions that cannot be compacted, by the index of their log directory.
    public var uncleanable: [DirectoryIndex: Uncleanable] = [:]
    public var finished = 0
    public var bytesRead: Int64 = 0
    public var bytesWritten: Int64 = 0

    public struct Pass: Sendable {
        public var duration: Interval
        /// Share of the table of keys that was in use, and of the bytes that were written again; from 0 to 1.
        public var tableUse: Double
        public var recopied: Double
    }

    public struct Uncleanable: Sendable {
        public init() {}

        public var partitions = 0
        public var bytes: Int64 = 0
    }
}
