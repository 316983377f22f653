import MartletBytes
import MartletConfiguration
import MartletDiskScheduler
import MartletFiles
import MartletLogStorage
import MartletMetadata
import MartletRecords
import MartletReplication
import MartletRuntime

extension HostedPartition {
    public var backup: PartitionBackup { PartitionBackup(hosted: self) }
}

/// Lets an upload read a partition's log, and keeps retention and compaction from removing what it needs.
public struct PartitionBackup {
    /// Why records could not be read.
    public struct ReadFailure: Error, Sendable {
        public let reason: String
    }

    /// For so many intervals of the backup, compaction waits for the upload of a segment. Without a limit, an outage of
    /// the bucket would let `__consumer_offsets` fill the disk.
    private static let intervalsBeforeCompaction: Int64 = 10
    private static let compactionPollInterval = Interval.milliseconds(100)

    let hosted: HostedPartition
    private var log: Log { hosted.log }
    private var resources: PartitionResources { hosted.resources }

    /// Reads whole batches from the one that holds the first offset on. The result is empty if the range has none.
    ///
    /// - Parameter maximumBytes: the most that is returned, unless the first batch alone is larger.
    public func read(
        _ offsets: Range<Int64>, maximumBytes: Int, completion: @escaping (Result<BackupBatches, ReadFailure>) -> Void
    ) {
        resources.disk.descriptors.touch(log)
        hosted.runQuery(log.readForBackup(offsets, maximumBytes: maximumBytes)) { result in
            switch result {
            case .success(.batches(let reads)):
                let expectedOffset = log.isCompacted ? nil : offsets.lowerBound
                let isVerified = log.hasVerifiedTimestamps(in: offsets)
                let job: @Sendable () -> Result<BackupBatches, ReadFailure> = {
                    let loaded = Self.load(reads, withoutGapFrom: expectedOffset)
                    return loaded.map { BackupBatches($0, hasVerifiedTimestamps: isVerified) }
                }
                resources.runOnPool(job, completion: completion)
            case .success(.deleted):
                completion(.failure(ReadFailure(reason: "its records were deleted before their upload")))
            case .success(.corrupt(let lost)):
                _ = hosted.repair.report(lost)
                completion(.failure(ReadFailure(reason: "its records from offset \(lost.lowerBound) on are corrupt")))
            case .failure(let error):
                completion(.failure(ReadFailure(reason: "\(error)")))
            }
        }
    }

    /// - Parameter offset: nil for a log that may have gaps.
    private static func load(_ reads: [LogRead], withoutGapFrom offset: Int64?) -> Result<[UInt8], ReadFailure> {
        do {
            guard let bytes = try reads.loadBytes() else { return .failure(ReadFailure(reason: "it was truncated")) }
            guard let offset else { return .success(bytes) }
            return batchesBeforeGap(in: bytes, from: offset)
        } catch {
            return .failure(ReadFailure(reason: "\(error)"))
        }
    }

    /// In a log that is not compacted, a gap is damage. The next read begins at the gap, where the log notices that and
    /// has it repaired. Otherwise:
    ///
    /// 1. The bucket has the offsets 0 to 7. The file of the segment with the offsets 2 and 3 is lost.
    /// 2. A full copy reads 0, 1, 4 and so on, and takes the gap for the work of compaction.
    /// 3. It replaces the extents, and garbage collection deletes the last copy of 2 and 3.
    private static func batchesBeforeGap(in bytes: [UInt8], from offset: Int64) -> Result<[UInt8], ReadFailure> {
        var expectedOffset = offset
        var size = 0
        bytes.withUnsafeBytes { memory in
            var batches = RecordBatches(memory)
            while let batch = try? batches.next(), batch.header.baseOffset <= expectedOffset {
                expectedOffset = batch.header.nextOffset
                size += batch.bytes.count
            }
        }
        if size == bytes.count { return .success(bytes) }
        guard size > 0 else { return .failure(ReadFailure(reason: "its records from offset \(offset) on are missing")) }
        return .success(Array(bytes[..<size]))
    }

    // MARK: Retention

    /// Keeps the segments with records from `offset` on until `releaseSegments`. The log's start still moves.
    ///
    /// It does nothing if a retention check is still waiting. One upload follows the other while the bucket is slow, and
    /// must not keep retention away for ever.
    public func retainSegments(from offset: Int64) {
        if hosted.beginning.postponedCheck == nil { log.retainedOffset = offset }
    }

    /// Deletes what retention had to leave.
    public func releaseSegments() {
        log.retainedOffset = nil
        guard !hosted.replica.isClosed, let scope = hosted.beginning.checkAfterUpload.take() else { return }
        hosted.retention.enforce(scope)
    }

    // MARK: Compaction

    /// The offset up to which the log may be compacted. A segment waits until the bucket has it, because a compacted
    /// range cannot be appended to the records that the bucket has already.
    var compactionLimit: Int64 {
        let stable = hosted.replica.lastStableOffset
        guard resources.image.isBackedUp(hosted.topicID) else { return stable }
        // The topic was tiered until lately. Until a round has noted that, uploads take gaps for harmless.
        if resources.image.remote[hosted.key].isTiered { return 0 }
        let longestWait = Self.intervalsBeforeCompaction * resources.configuration.atStart.settings[.remoteIntervalMs]
        let overdueTime = resources.loop.wallTime - .milliseconds(longestWait)
        let uploadedEnd = resources.image.remote[hosted.key].offsets.upperBound
        // The segments that were rolled during a long full copy are overdue when it ends. If they were compacted before a
        // round could append them, each copy would be followed by another one.
        if hosted.status.fullCopyEndTime > overdueTime { return min(stable, uploadedEnd) }
        return min(stable, max(uploadedEnd, log.endOfSegments(rolledBefore: overdueTime)))
    }

    /// Begins no compaction until `resumeCompaction`. `completion` runs when none is under way any more.
    public func pauseCompaction(completion: @escaping () -> Void) {
        hosted.status.isCompactionPaused = true
        guard log.isCompacting, !hosted.replica.isClosed else { return completion() }
        resources.loop.schedule(after: Self.compactionPollInterval) { pauseCompaction(completion: completion) }
    }

    /// Returns whether it was paused.
    ///
    /// - Parameter isCopied: whether the whole log was uploaded during the pause.
    public func resumeCompaction(isCopied: Bool) -> Bool {
        if isCopied { hosted.status.fullCopyEndTime = resources.loop.wallTime }
        return exchange(&hosted.status.isCompactionPaused, with: false)
    }
}
