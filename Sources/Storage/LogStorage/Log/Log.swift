import MartletBugInjection
import MartletBytes
import MartletClocks
import MartletCollections
import MartletFiles
public import MartletRecords

/// The log of one partition: its segments, its producers and its leader epochs, owned by one shard.
///
/// It makes the decisions and keeps the offsets; the values that it returns move the bytes. The life of a batch:
/// `append` stages it, `takeWrite` → `LogWrite.perform` → `writeCompleted` puts it into the file, `takeSync` →
/// `LogSync.perform` → `syncCompleted` makes it durable. Staged bytes are borrowed until the end of the tick. A small
/// write takes a shorter way: `encodeNextWrite` → the write-ahead log → `writeConfirmed`, and its sync comes later.
///
/// `logStartOffset` ≤ `localStartOffset` ≤ `syncedOffset` ≤ `durableOffset` ≤ `writtenOffset` ≤ `logEndOffset`, except that
/// deleting records may move the start past what is synced.
public final class Log {
    /// The partition's directory.
    public var directory: String { location.directory }
    public internal(set) var configuration: LogConfiguration

    /// The first offset that readers may request. The records from here to `localStartOffset` are only in the `tier`.
    public internal(set) var logStartOffset: Int64
    /// The first offset that can be read from the disk.
    public internal(set) var localStartOffset: Int64
    /// The offset that the next record gets.
    public internal(set) var logEndOffset: Int64
    /// All records below are in the file or in the buffer in front of it, and can be read.
    @inlinable public var writtenOffset: Int64 { syncState.writtenOffset }
    /// All records below survive a power loss, in their segments or in the write-ahead log.
    @inlinable public var durableOffset: Int64 { syncState.durableOffset }
    /// All records below are synced in their segments.
    @inlinable public var syncedOffset: Int64 { syncState.syncedOffset }
    /// Recovery does not read below this offset: everything there is durable, including the small files about it. It is
    /// lower than `syncedOffset` only after a sync or a recovery that met a full disk.
    public var recoveryPoint: Int64 { syncState.recoveryPoint }
    /// Whether `retire` was called.
    public private(set) var isRetired = false
    /// The error after which the log takes no more writes.
    public internal(set) var failure: FileError?

    var segments: SegmentSet
    var producers: ProducerState
    var epochs: LeaderEpochCache
    @usableFromInline var syncState: SyncState
    var snapshots: SnapshotSchedule
    var lastRecord: RecordsEnd

    var staged: [StagedWrite] = []
    var buffer = WriteBuffer()
    /// Whether a write was taken and its result was not reported yet.
    public internal(set) var isWriteInFlight = false
    var indexFlush: IndexFlush?
    /// Rises whenever offsets or files are removed that a running job may have seen.
    var generation: UInt64 = 0
    /// Whether a compaction is under way. No segment is deleted meanwhile.
    public internal(set) var isCompacting = false
    /// Whether the log's files are being cut. Nothing is appended meanwhile, and queries wait.
    public internal(set) var isTruncating = false
    /// Whether compaction has changed this log, or batches were replicated with gaps between them. Its directory says so too.
    var hasGaps: Bool
    /// The segments before this offset are from a version that did not store `hasGaps` when it compacted them.
    var upgradeOffset: Int64
    var fileUsage = LogDescriptors.Usage()
    /// Everything below this offset was compacted, as the directory's checkpoint says.
    public internal(set) var cleanedOffset: Int64
    /// nil until a compaction has ended since the log was opened.
    var lastCompaction: CompactionTimes?

    /// While this is set, no segment is deleted that has records from this offset on, because an upload needs them.
    public var retainedOffset: Int64?
    /// The topic's queue is known to have finished all records below this offset. Only a leader learns it.
    public var finishedOffset: Int64 = 0
    /// For a follower: the leader has taken the batches from this offset on just now. Earlier ones may have any age.
    public var backlogEndOffset = Int64.max
    /// What the bucket has of a tiered log; nil for any other log.
    public internal(set) var tier: RemoteTier?
    /// The records before this offset were deleted on purpose, and not merely removed from the disk. It is at most
    /// `localStartOffset`.
    public internal(set) var deletedOffset: Int64
    /// Intact records whose transactions may have been aborted by a marker that is lost to damage. Until a repair, read_committed
    /// consumers must not get them.
    var undecidedOffsets: [Range<Int64>]
    /// A tiered log has lost the producers or the leader epochs of the records before this offset.
    var lostSummaryEnd: Int64

    /// Opens the log in the state that recovery found.
    public init(_ recovered: RecoveredLog) {
        configuration = recovered.configuration
        logStartOffset = recovered.logStartOffset
        localStartOffset = recovered.logStartOffset
        let checkpointed = PlantedBug.logStartTakenFromFirstSegment.isOn ? .max : recovered.deletedOffset
        deletedOffset = min(checkpointed, recovered.logStartOffset)
        logEndOffset = recovered.logEndOffset
        syncState = SyncState(recovered)
        segments = recovered.segments
        producers = recovered.producers
        epochs = recovered.epochs
        snapshots = SnapshotSchedule(recovered)
        lastRecord = RecordsEnd(logEndOffset: recovered.logEndOffset)
        hasGaps = recovered.hasGaps
        upgradeOffset = recovered.upgradeOffset
        undecidedOffsets = recovered.undecidedOffsets
        lostSummaryEnd = recovered.lostSummaryEnd
        cleanedOffset = recovered.cleanedOffset
    }

    var location: LogLocation { segments.location }

    /// Bytes of all segments, staged ones included.
    public var size: Int64 { segments.size }

    public var segmentCount: Int { segments.segments.count }

    /// Whether compaction removes records from this log, or has done so here or on the replica that it was replicated
    /// from.
    public var isCompacted: Bool { configuration.cleanupPolicy.contains(.compact) || hasGaps || compactedEnd > 0 }

    /// This replica's compaction may have removed records before this offset. Unlike `cleanedOffset`, it includes an interrupted pass.
    public var compactedEnd: Int64 {
        max(cleanedOffset, segments.segments.last { $0.version != .original }?.nextOffset ?? 0)
    }

    /// Offsets whose records are lost to damage on the disk, as far as reads have met it since the log was opened.
    public var corruptOffsets: [Range<Int64>] {
        segments.segments.flatMap { segment in
            segment.damage.compactMap { range in
                let offsets = range.offsets.clamped(to: localStartOffset..<max(localStartOffset, logEndOffset))
                return offsets.isEmpty ? nil : offsets
            }
        }
    }

    /// The first offset from `offset` on whose transaction has an unknown outcome, because of damage; nil if there is none.
    public func firstUndecidedOffset(from offset: Int64) -> Int64? {
        if offset < lostSummaryEnd { return offset }
        if undecidedOffsets.isEmpty { return nil }
        return undecidedOffsets.filter { $0.upperBound > offset }.map { max($0.lowerBound, offset) }.min()
    }

    /// Batches below this offset may be acknowledged, given the durability that the topic requires.
    public var acknowledgeableOffset: Int64 {
        syncState.acknowledgeableOffset(flushMessages: configuration.flushMessages, bufferedOffset: bufferedOffset)
    }

    /// Changes the configuration, from the next append on.
    public func configure(_ configuration: LogConfiguration) { self.configuration = configuration }

    /// Closes the log of a deleted partition: nothing more is written or synced, but a write or sync that is under way
    /// may still be reported.
    public func retire() {
        isRetired = true
        fence(FileError("write", directory, code: 2))
        revertStaged(from: isWriteInFlight ? 1 : 0)
    }

    /// Stops all writes: a write or sync in the log's directory has failed, and only recovery can tell what is on the
    /// disk.
    public func fence(_ error: FileError) { if failure == nil { failure = error } }
}

// MARK: - Producers and transactions

extension Log {
    /// A producer as `DescribeProducers` reports it.
    public struct Producer: Sendable, Equatable {
        public var id: Int64
        public var epoch: Int16
        /// -1 if it has only ever ended transactions here.
        public var lastSequence: Int32
        /// Milliseconds since 1970.
        public var lastTimestamp: Int64
        public var coordinatorEpoch: Int32
        /// The first offset of the transaction that is open.
        public var transactionStart: Int64?
    }

    /// All producers that the log knows, by id.
    public var activeProducers: [Producer] { producers.entries.ids.sorted().compactMap(producer) }

    public func producer(_ id: Int64) -> Producer? {
        producers.entries[id].map { entry in
            Producer(
                id: id, epoch: entry.epoch, lastSequence: entry.batches.last?.lastSequence ?? -1,
                lastTimestamp: entry.lastTimestamp, coordinatorEpoch: entry.coordinatorEpoch,
                transactionStart: entry.transactionStart)
        }
    }

    /// Whether a failed write has reverted an earlier batch of this producer, which has not been sent again yet.
    public func hasRevertedBatch(before header: RecordBatchHeader) -> Bool { producers.overtakesRevertedBatch(header) }

    /// The producer whose open transaction began first.
    public var oldestOpenTransaction: Producer? { producers.openTransactions.first.flatMap { producer($0.producerID) } }

    /// The producers that have a transaction open, the oldest first.
    public var openTransactions: [Producer] { producers.openTransactions.compactMap { producer($0.producerID) } }

    /// How many producers the log knows.
    public var producerCount: Int { producers.entries.count }

    /// The end of what read_committed consumers may see, given the high watermark.
    public func lastStableOffset(highWatermark: Int64) -> Int64 {
        guard let unstable = producers.firstUnstableOffset, !PlantedBug.lastStableOffsetPastOpenTransaction.isOn else {
            return highWatermark
        }
        return min(max(unstable, logStartOffset), highWatermark)
    }

    /// All records below `highWatermark` are replicated: the transactions that ended there are settled.
    ///
    /// - Returns: whether there were any.
    @discardableResult
    public func highWatermarkAdvanced(to highWatermark: Int64) -> Bool {
        producers.highWatermarkAdvanced(to: highWatermark)
    }

    /// The aborted transactions that may have records in this range, in the order of their markers, as in Kafka. Only those
    /// are known whose markers are on the disk.
    public func abortedTransactions(from offset: Int64, to bound: Int64) -> [AbortedTransaction] {
        segments.abortedTransactions(from: offset, to: bound)
    }
}

extension SegmentSet {
    func abortedTransactions(from offset: Int64, to bound: Int64) -> [AbortedTransaction] {
        var found: [AbortedTransaction] = []
        search: for segment in segments[index(containing: offset)...] {
            let aborted = segment.abortedTransactions
            for transaction in aborted[aborted.partitionPoint { $0.lastOffset >= offset }...] {
                if transaction.firstOffset < bound { found.append(transaction) }
                if transaction.lastStableOffset >= bound { break search }
            }
        }
        return found
    }
}

// MARK: - Leader epochs

extension Log {
    /// The epoch of the newest record, nil for an empty log.
    public var latestLeaderEpoch: LeaderEpoch? { epochs.latest?.epoch }

    /// The largest epoch not above `epoch`, and the offset at which it ended; nil if `epoch` is newer than all records.
    public func offset(forLeaderEpoch epoch: LeaderEpoch) -> (epoch: LeaderEpoch, endOffset: Int64)? {
        epochs.end(of: epoch, logEndOffset: logEndOffset)
    }

    /// The epoch in which the record at `offset` was written.
    public func leaderEpoch(at offset: Int64) -> LeaderEpoch? { epochs.epoch(at: offset) }
}
