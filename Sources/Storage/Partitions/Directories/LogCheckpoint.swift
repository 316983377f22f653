public import MartletBytes

/// The checkpointed offsets of one log, for the next start.
public struct LogCheckpoint: Sendable {
    public let id: TopicPartition
    /// nil below the format level at which checkpoints name it.
    public let topicID: UUID?
    public let directory: DirectoryIndex
    /// Everything below is durable.
    public let recoveryPoint: Int64
    /// The first offset on the disk.
    public let logStartOffset: Int64
    /// The leader epoch of the record before the recovery point; nil if there is none.
    public let recoveryEpoch: LeaderEpoch?
    public let highWatermark: Int64
    /// 0 for a log that was never compacted.
    public let cleanedOffset: Int64
    /// See `Log.deletedOffset`; nil unless the bucket still has records before it.
    public let deletedOffset: Int64?
}
