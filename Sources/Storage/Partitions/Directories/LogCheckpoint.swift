public import MartletBytes

/// The checkpointed offsets of one log, for the next start.
public struct LogCheckpoint: Sendable {
    public let id: TopicPartition
    public let directory: DirectoryIndex
    /// Everything below is durable.
    public let recoveryPoint: Int64
    /// The first offset on the disk.
    public let logStartOffset: Int64
    /// Where the log would begin if a restart knew only its files.
    public let firstSegmentOffset: Int64
    public let highWatermark: Int64
    /// 0 for a log that was never compacted.
    public let cleanedOffset: Int64
    /// See `Log.deletedOffset`; nil unless the bucket still has records before it.
    public let deletedOffset: Int64?
}
