import MartletBytes
import MartletController
import MartletLogStorage
import MartletMetadata

/// The log of an elected leader that does not serve yet. A call fails once the recovery has been replaced or given up.
public protocol RecoveringLog: AnyObject {
    /// Finds out which of these records the log has, each with all records before it.
    ///
    /// - Parameter ends: the offset after a record, and the record's leader epoch.
    func compare(with ends: [RecordEnd], completion: @escaping RemoteCompletion<RecoveringLogState>)
    /// Moves the records from `offset` on into `.cut` files.
    func truncate(to offset: Int64, completion: @escaping RemoteCompletion<Void>)
    /// Removes all records. The log then begins at `offset`.
    ///
    /// - Parameter keepsRecords: whether they stay in `.cut` files.
    func restart(at offset: Int64, keepsRecords: Bool, completion: @escaping RemoteCompletion<Void>)
    /// Moves all local records of a tiered log into `.cut` files. It then goes on where the bucket ends.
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

extension RecordEnd {
    init(of pointer: RemotePointer) { self.init(offset: pointer.offsets.upperBound, lastEpoch: pointer.lastEpoch) }
}

/// What a recovering log has, and how much of that the bucket has too.
public struct RecoveringLogState: Sendable {
    /// The highest of the compared offsets up to which the log has the same records; nil if there is none.
    public let commonEnd: Int64?
    /// The offsets of the log. It counts as having the records that it has deleted.
    public let offsets: Range<Int64>
    /// Whether compaction may have removed records from the log.
    public let isCompacted: Bool
    /// Whether the log reads from the bucket what its disk lacks.
    public let isTiered: Bool
    /// The leader epoch of the log's last record.
    public var lastEpoch = LeaderEpoch.unknown
    /// The producers whose transactions are open at the log's end.
    public var openTransactions: [Log.Producer] = []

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
    private var salvages: [TierSalvage] = []

    /// The oldest round of the objects that a recovery has yet to commit. See `Uploader.oldestRewriteRound`.
    public var oldestRound: Int64? { salvages.compactMap(\.round).min() }

    /// Is called when a partition has skipped damaged records.
    public var onLoss: (TopicIDPartition, PartitionLoss) -> Void = { _, _ in }

    public init(bucket: Bucket, metadata: any MetadataChannel) {
        self.bucket = bucket
        self.metadata = metadata
    }

    /// Takes the next step of a partition's recovery, which changes its pointer. Without `RemotePointer.recovery` that
    /// step is to note the recovery in the metadata. With it, the log is brought in line and the note is removed.
    ///
    /// - Parameter isBackedUp: false if the topic's backup was turned off. The log then keeps what it has, which lets a
    ///   partition serve whose bucket is gone.
    public func recover(
        _ partition: LedPartition, pointer: RemotePointer, isBackedUp: Bool, log: any RecoveringLog,
        completion: @escaping RemoteCompletion<Void>
    ) {
        guard let pending = pointer.recovery else {
            return metadata.decide(completion: completion) {
                $0.beginRecovery(of: partition.key, leaderEpoch: partition.leaderEpoch)
            }
        }
        let finish = { [self] (outcome: LogDownload.Outcome) in
            var pending = pending
            if outcome.lacksMarkers { pending.abortsTransactions = true }
            let finished = orFail(completion) { [self] in
                endRecovery(of: partition, hasRecords: outcome.fitsPointer, completion: completion)
            }
            log.finish(pending, offsets: pointer.offsets, completion: finished)
        }
        let givesUpRecords = !isBackedUp && pointer.manifest != nil
        guard !givesUpRecords else { return finish(LogDownload.Outcome(fitsPointer: false, lacksMarkers: true)) }
        let reader = pending.skipsDamage ? SalvageReader(of: pointer, in: bucket) : nil
        queue.add { [self] done in
            let end = { [self] in
                done()
                if let loss = reader?.loss { onLoss(partition.key, loss) }
            }
            let downloaded = orFail(completion, then: finish)
            let download = LogDownload(pointer: pointer, log: log, bucket: bucket, salvage: reader) { result in
                end()
                downloaded(result)
            }
            guard let reader, pointer.isTiered else { return download.run() }
            log.compare(with: [RecordEnd(of: pointer)]) { [self] result in
                // A log with all records may have those that the bucket lacks.
                guard case .success(let comparison) = result, comparison.commonEnd == nil else { return download.run() }
                let salvage = TierSalvage(
                    of: partition.key, pointer: pointer, reader: reader, bucket: bucket, metadata: metadata)
                salvages.append(salvage)
                salvage.run { [self] result in
                    salvages.removeAll { $0 === salvage }
                    end()
                    completion(result)
                }
            }
        }
    }

    private func endRecovery(of partition: LedPartition, hasRecords: Bool, completion: @escaping RemoteCompletion<Void>)
    {
        metadata.decide(completion: completion) { controller in
            controller.endRecovery(of: partition.key, leaderEpoch: partition.leaderEpoch, hasRecords: hasRecords)
        }
    }
}
