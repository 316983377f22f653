import MartletBytes
import MartletController
import MartletMetadata

/// The log of an elected leader that does not serve yet. A call fails once the recovery has been replaced or given up.
public protocol RecoveringLog: AnyObject {
    /// Finds out which of these records the log has, each with all records before it.
    ///
    /// - Parameter ends: the offset after a record, and the record's leader epoch.
    func compare(with ends: [RecordEnd], completion: @escaping RemoteCompletion<LogComparison>)
    /// Removes the records from `offset` on.
    func truncate(to offset: Int64, completion: @escaping RemoteCompletion<Void>)
    /// Removes all records. The log then begins at `offset`.
    func restart(at offset: Int64, completion: @escaping RemoteCompletion<Void>)
    /// Removes all records from the disk of a tiered log. It then goes on where the bucket ends.
    func restartAtEndOfTier(completion: @escaping RemoteCompletion<Void>)
    /// Appends whole batches to a log that reaches `offset`.
    func append(_ batches: [UInt8], at offset: Int64, completion: @escaping RemoteCompletion<Void>)
    /// Does what `pending` asks for, deletes the records before `offsets`, and makes the log durable.
    func finish(_ pending: PendingRecovery, offsets: Range<Int64>, completion: @escaping RemoteCompletion<Void>)
}

/// A place up to which two logs may be equal.
public struct RecordEnd: Sendable {
    public let offset: Int64
    public let lastEpoch: LeaderEpoch
}

public struct LogComparison: Sendable {
    /// The highest of the compared offsets up to which the log has the same records; nil if there is none.
    public let commonEnd: Int64?
    /// The offsets of the log. It counts as having the records that it has deleted.
    public let offsets: Range<Int64>
    /// Whether compaction may have removed records from the log.
    public let isCompacted: Bool
    /// Whether the log reads from the bucket what its disk lacks.
    public let isTiered: Bool

    public init(commonEnd: Int64?, offsets: Range<Int64>, isCompacted: Bool, isTiered: Bool) {
        self.isTiered = isTiered
        self.offsets = offsets
        self.commonEnd = commonEnd
        self.isCompacted = isCompacted
    }
}

/// Runs the recoveries of one broker's leaders from the bucket, a few at a time.
public final class LeaderRecoveries {
    /// Each of these has up to two extents in memory.
    private static let parallelPartitions = 8

    private let bucket: Bucket
    private let metadata: any MetadataChannel
    private let queue = WorkQueue(limit: LeaderRecoveries.parallelPartitions)

    public init(bucket: Bucket, metadata: any MetadataChannel) {
        self.bucket = bucket
        self.metadata = metadata
    }

    /// Takes the next step of a partition's recovery, which changes its pointer. Without `RemotePointer.recovery` that
    /// step is to note the recovery in the metadata. With it, the log is brought in line and the note is removed.
    ///
    /// - Parameter isBackedUp: false if the topic's backup was turned off. The log then keeps what it has, which lets a
    ///   partition serve whose objects are gone.
    public func recover(
        _ partition: LedPartition, pointer: RemotePointer, isBackedUp: Bool, log: any RecoveringLog,
        completion: @escaping RemoteCompletion<Void>
    ) {
        guard var pending = pointer.recovery else {
            return decide(completion: completion) {
                $0.beginRecovery(of: partition.key, leaderEpoch: partition.leaderEpoch)
            }
        }
        let givesUpRecords = !isBackedUp && pointer.manifest != nil
        // The records that are given up may have the markers.
        if givesUpRecords { pending.abortsTransactions = true }
        let downloaded = orFail(completion) { [self, pending] in
            let finished = orFail(completion) { [self] in
                endRecovery(of: partition, hasRecords: !givesUpRecords, completion: completion)
            }
            log.finish(pending, offsets: pointer.offsets, completion: finished)
        }
        guard !givesUpRecords else { return downloaded(.success(())) }
        queue.add { [bucket] done in
            let download = LogDownload(pointer: pointer, log: log, bucket: bucket) { result in
                done()
                downloaded(result)
            }
            download.run()
        }
    }

    private func endRecovery(of partition: LedPartition, hasRecords: Bool, completion: @escaping RemoteCompletion<Void>)
    {
        decide(completion: completion) { controller in
            controller.endRecovery(of: partition.key, leaderEpoch: partition.leaderEpoch, hasRecords: hasRecords)
        }
    }

    private func decide(
        completion: @escaping RemoteCompletion<Void>,
        _ decision: @escaping @Sendable (Controller) -> ControllerResult<Void>
    ) {
        metadata.decide(decision) { completion($0 == nil ? .failure(.metadataNotStored) : .success(())) }
    }
}
