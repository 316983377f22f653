import MartletBytes
import MartletConfiguration
import MartletDiskScheduler
import MartletFiles
import MartletLogStorage
import MartletMetadata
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

    private enum LoadFailure: Error {
        case unreadable(String)
        /// The log does not know of this damage yet.
        case damaged(from: Int64)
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
                load(reads, of: offsets, completion: completion)
            case .success(.deleted):
                completion(.failure(ReadFailure(reason: "its records were deleted before their upload")))
            case .success(.corrupt(let lost)):
                _ = hosted.repair.report(lost)
                completion(.failure(Self.corruption(from: lost.lowerBound)))
            case .failure(let error):
                completion(.failure(ReadFailure(reason: "\(error)")))
            }
        }
    }

    private func load(
        _ reads: [LogRead], of offsets: Range<Int64>, completion: @escaping (Result<BackupBatches, ReadFailure>) -> Void
    ) {
        let check = BackupReadCheck(of: reads, wanted: offsets, in: log)
        let isVerified = log.hasVerifiedTimestamps(in: offsets)
        let job: @Sendable () -> Result<BackupBatches, LoadFailure> = {
            Self.load(reads, check: check).map { BackupBatches($0, hasVerifiedTimestamps: isVerified) }
        }
        resources.read(in: hosted.directory, job: job) { result in
            switch result {
            case .success(let batches):
                completion(.success(batches))
            case .failure(.unreadable(let reason)):
                completion(.failure(ReadFailure(reason: reason)))
            case .failure(.damaged(let offset)):
                if !hosted.replica.isClosed { hosted.repair.examine(from: offset) }
                completion(.failure(Self.corruption(from: offset)))
            }
        }
    }

    private static func load(_ reads: [LogRead], check: BackupReadCheck) -> Result<[UInt8], LoadFailure> {
        do {
            guard let bytes = try reads.loadBytes() else { return .failure(.unreadable("it was truncated")) }
            if let offset = bytes.withUnsafeBytes(check.findDamage) { return .failure(.damaged(from: offset)) }
            return .success(bytes)
        } catch {
            return .failure(.unreadable("\(error)"))
        }
    }

    private static func corruption(from offset: Int64) -> ReadFailure {
        ReadFailure(reason: "its records from offset \(offset) on are corrupt")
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
