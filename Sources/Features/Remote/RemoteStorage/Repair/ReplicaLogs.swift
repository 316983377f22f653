import MartletBytes
import MartletLogStorage

/// What a replica's disk has of a range of offsets.
public struct ReplicaRecords: Sendable {
    /// The most bytes of `batches`, unless one batch is larger.
    public static var maximumBytes: Int { ExtentContent.largest }

    /// Where the read began. The disk lacks the wanted records before it.
    public var startOffset: Int64 = 0
    /// Whole batches; empty if the disk has none of the range.
    public var batches: [UInt8] = []
    /// The aborted transactions whose markers are in these batches, and perhaps others.
    public var aborted: [AbortedTransaction] = []
    /// See `PartitionTiering.finalRemoteEndOffset`.
    public var finalRemoteEndOffset: Int64?

    public init() {}
}

/// The disks of all brokers, as a leader reaches them.
public protocol ReplicaLogs: AnyObject {
    /// Reads the first batches that a replica has of a range, which may be empty. A failure says nothing about its records.
    func read(
        _ partition: TopicIDPartition, offsets: Range<Int64>, on broker: NodeID,
        completion: @escaping RemoteCompletion<ReplicaRecords>)
}
