import MartletBytes
public import MartletClocks
import MartletLogStorage

/// A partition that this broker leads, in one leader epoch.
public struct LedPartition: Sendable, Hashable {
    public let key: TopicIDPartition
    public let leaderEpoch: LeaderEpoch

    public init(key: TopicIDPartition, leaderEpoch: LeaderEpoch) {
        self.key = key
        self.leaderEpoch = leaderEpoch
    }
}

/// The state of a leader's log at one moment.
public struct PartitionCut: Sendable {
    public let partition: LedPartition
    /// From the log's start to its high watermark.
    public let offsets: Range<Int64>
    /// The bytes of the log's segments.
    public let size: Int64
    /// Everything below this offset was compacted.
    public let cleanedOffset: Int64
    /// Set if the topic has `remote.storage.enable`, or the pointer is still tiered.
    public let tiering: TieringSettings?
    /// The time for deciding what is old enough to be deleted. It is no later than the cut.
    let expiryTime: WallTime
    /// See `Log.isCompacted`.
    let isCompacted: Bool
    /// Whether the leader's disk lacks some of the records.
    let hasRemoteRecords: Bool

    public init(
        partition: LedPartition, offsets: Range<Int64>, size: Int64, cleanedOffset: Int64, expiryTime: WallTime,
        tiering: TieringSettings? = nil, isCompacted: Bool = false, hasRemoteRecords: Bool = false
    ) {
        self.isCompacted = isCompacted
        self.hasRemoteRecords = hasRemoteRecords
        self.tiering = tiering
        self.partition = partition
        self.offsets = offsets
        self.size = size
        self.cleanedOffset = cleanedOffset
        self.expiryTime = expiryTime
    }
}

/// The logs that this broker leads. A call fails if the broker no longer leads the partition in that epoch.
public protocol LeaderLogs: AnyObject {
    /// Reads whole batches from the one that holds the first offset on. The result is empty if the range has none.
    ///
    /// - Parameter maximumBytes: the most that is returned, unless the first batch alone is larger.
    func read(
        _ partition: LedPartition, offsets: Range<Int64>, maximumBytes: Int,
        completion: @escaping RemoteCompletion<BackupBatches>)

    /// Derives the summary at a committed offset from the log's present state: see `LogSummary.init(of:before:)`.
    func summarize(_ partition: LedPartition, before offset: Int64, completion: @escaping RemoteCompletion<LogSummary>)

    /// Waits for the end of the log's compaction, and begins no other one until `resumeCompaction`.
    ///
    /// - Parameter completion: gets the state of the log after the last compaction.
    func pauseCompaction(of partition: LedPartition, completion: @escaping RemoteCompletion<PartitionCut>)

    /// Has to follow each `pauseCompaction`, also one that has failed.
    ///
    /// - Parameters:
    ///   - isCopied: whether the whole log was uploaded. Compaction then waits again for the records after the copy.
    ///   - completion: gets a failure if the pause has not lasted, as after a move to another log directory.
    func resumeCompaction(of partition: LedPartition, isCopied: Bool, completion: @escaping RemoteCompletion<Void>)
}
