public import MartletBytes
public import MartletFiles
public import MartletLogStorage

/// The owner of a log whose writes and syncs the scheduler runs. It is notified of the outcome of each.
public protocol DiskClient: AnyObject {
    var log: Log { get }
    var key: TopicIDPartition { get }
    /// The index of the log directory that holds the log.
    var directory: DirectoryIndex { get }
    /// Used by the scheduler alone: whether the client is in its list of logs to be written at the end of the tick.
    var isStaged: Bool { get set }
    /// Whether `diskWritten` wants a copy of what was written.
    var keepsWrites: Bool { get }
    /// Batches with these offsets are in the page cache or the log's buffer. `buffers` hold their bytes in order; nil
    /// if the client did not ask for them and no copy was made anyway.
    func diskWritten(_ offsets: Range<Int64>, in buffers: [Buffer]?)
    /// What was written is durable up to the log's `durableOffset`.
    func diskSynced()
    /// A write failed for lack of disk space or of a file descriptor. The log was truncated to its last whole batch,
    /// which ends at its `logEndOffset`.
    func diskFull(_ error: FileError)
    /// A write or a sync failed. The directory accepts no more writes until a restart has recovered it.
    func diskFailed(_ error: FileError)
}
