import MartletBytes
import MartletDiskScheduler
import MartletFiles
public import MartletKafkaProtocol
import MartletLogStorage
import MartletLogging
import MartletReplication
public import MartletRuntime

/// Deletes a partition's oldest records, for retention and DeleteRecords.
public struct PartitionRetention {
    /// The delay before an operation that failed for lack of space is retried.
    private static let retryInterval = Interval.seconds(1)
    /// How often storing a new log start offset is attempted, while deleted segments free space for it.
    private static let storeAttempts = 5
    /// How often a leader looks whether its followers have a new log start.
    private static let followerInterval = Interval.milliseconds(20)

    let hosted: HostedPartition

    private var log: Log { hosted.log }
    private var resources: PartitionResources { hosted.resources }

    /// The log start that a restart would find.
    var keptStart: Int64 {
        let localStart = hosted.beginning.keptLocalStart
        guard let tier = log.tier else { return localStart }
        return tier.logStartOffset(deletedOffset: hosted.beginning.keptDeletedOffset, localStartOffset: localStart)
    }

    /// Drops segments that are too old or too many; their files are removed after `file.delete.delay.ms`. Waits for the
    /// end of a sync, a compaction or a truncation: a busy log is hardly ever without a sync.
    func enforce(_ scope: RetentionScope = .all) {
        if log.postponesRetention { return hosted.beginning.postpone(scope) }
        guard scope == .all else { return deleteSegments(scope) }
        hosted.runQuery(log.confirmTimes(now: resources.loop.expiryTime)) { _ in deleteSegments(scope) }
    }

    /// To be called when a sync, a compaction or a truncation of the log has ended, and when the metadata is current again.
    func runPostponedCheck() { if let scope = hosted.beginning.takePostponedCheck() { enforce(scope) } }

    private func deleteSegments(_ scope: RetentionScope) {
        guard !resources.disk.isClosed else { return }
        if log.postponesRetention { return hosted.beginning.postpone(scope) }
        if scope >= .size, !resources.isMetadataCurrent {
            hosted.beginning.postpone(scope)
            return deleteSegments(.deletedRecords)
        }
        if log.retainedOffset != nil {
            hosted.beginning.checkAfterUpload = max(hosted.beginning.checkAfterUpload ?? scope, scope)
        }
        let now = resources.loop.expiryTime
        let replica = hosted.replica
        let deletion = log.enforceRetention(
            now: now, highWatermark: replica.highWatermark, scope: scope,
            isDiskFull: resources.health.isFull(hosted.directory), verifiedEnd: hosted.tierVerification.verifiedEnd,
            bounds: hosted.expiryBounds)
        if log.awaitsSync {
            hosted.beginning.postpone(scope)
            resources.disk.requestSync(hosted)
        }
        if let deletion { deleteFiles(of: deletion) }
        hosted.tierVerification.beginIfDue()
    }

    private func deleteFiles(of deletion: SegmentDeletion) {
        for segment in deletion.segments {
            resources.log.info(
                "deleting segment",
                metadata: [
                    "topic": "\(hosted.id.topic)", "partition": .init(hosted.id.partition),
                    "base": .init(segment.baseOffset), "bytes": .init(segment.size), "reason": "\(segment.reason)",
                ])
        }
        resources.outcomes.markMoved(hosted)
        hosted.replica.logStartMoved()
        if hosted.beginning.add(deletion) { renameNext() }
    }

    /// Begins the first deletion that waits. A tiered log first stores up to where its records are deleted. Otherwise:
    ///
    /// 1. Retention deletes segments that the bucket does not have yet, and the broker crashes.
    /// 2. The log begins in the bucket again, and has a hole between the tier and the disk. That looks like damage.
    private func renameNext() {
        guard !hosted.replica.isClosed, !hosted.beginning.deletions.isEmpty else { return }
        let isStartStored = keptStart >= log.logStartOffset
        guard log.tier != nil, !isStartStored else { return renameFirst() }
        // On a full disk the checkpoint may need the space of these very segments, so a failure does not stop them.
        storeStart(log.logStartOffset, attempts: 1) { _ in renameFirst() }
    }

    /// Renames the files of the first deletion, and retries as long as that fails for lack of space.
    private func renameFirst() {
        guard !hosted.replica.isClosed, let deletion = hosted.beginning.deletions.first else { return }
        resources.change(in: hosted.directory, job: { deletion.renamed() }) { error in
            // The files of a closed partition are deleted with its directory.
            if !hosted.replica.isClosed { renamed(deletion, error) }
        }
    }

    private func renamed(_ deletion: SegmentDeletion, _ error: FileError?) {
        if let error, error.isTransient {
            resources.freeSpace(in: hosted.directory)
            resources.loop.schedule(after: PartitionRetention.retryInterval) { renameNext() }
            return
        }
        if let error {
            resources.log.warning(
                "segments could not be renamed for deletion",
                metadata: ["partition": "\(hosted.id)", "error": "\(error)"])
        }
        hosted.beginning.endFirst(isRenamed: error == nil)
        resources.host.keptStartMoved(hosted)
        resources.outcomes.markMoved(hosted)
        resources.directoryManager(of: hosted.directory).mailbox.post(
            .removeLater(.milliseconds(deletion.delayMs)) { deletion.removed() })
        renameNext()
    }

    // MARK: Deleted records

    /// Why records were not deleted.
    public struct Refusal: Error, Sendable {
        public let error: ErrorCode
    }

    /// DeleteRecords: raises the log start. `completion` runs when a restart would find it, and so would all replicas
    /// that may be elected.
    ///
    /// - Parameter offset: the new start; -1 stands for the high watermark.
    public func deleteRecords(
        before offset: Int64, timeout: Interval, completion: @escaping (Result<Int64, Refusal>) -> Void
    ) {
        let policy = log.configuration.cleanupPolicy
        if policy.contains(.compact) && !policy.contains(.delete) || hosted.isReadOnly {
            return completion(.failure(Refusal(error: .policyViolation)))
        }
        let wanted = offset == -1 ? hosted.replica.highWatermark : offset
        guard wanted >= 0, wanted <= hosted.replica.highWatermark else {
            return completion(.failure(Refusal(error: .offsetOutOfRange)))
        }
        let deadline = resources.loop.now + timeout
        raiseStart(to: wanted) { result in
            if case .success(let start) = result {
                awaitFollowers(start, until: deadline, completion)
            } else {
                completion(result)
            }
        }
    }

    /// Deletes on a follower what its leader has deleted, up to the follower's high watermark.
    func followLeaderStart() {
        let start = hosted.replica.followedLogStartOffset
        guard start > keptStart, !hosted.beginning.isStoringLeaderStart, !log.isTruncating,
            !hosted.replica.isClosed, !resources.disk.isClosed
        else { return }
        hosted.beginning.isStoringLeaderStart = true
        raiseStart(to: start) { _ in
            hosted.beginning.isStoringLeaderStart = false
            followLeaderStart()
        }
    }

    /// `completion` runs when a restart would find the new start.
    func raiseStart(to offset: Int64, completion: @escaping (Result<Int64, Refusal>) -> Void) {
        if log.deleteRecords(before: offset) {
            hosted.replica.logStartMoved()
            enforce(.deletedRecords)
            resources.disk.requestSync(hosted)
        } else if offset <= keptStart {
            return completion(.success(log.logStartOffset))
        }
        storeStart(log.logStartOffset, attempts: PartitionRetention.storeAttempts, completion)
    }

    /// A follower that does not know the new start would serve the records again as a leader.
    private func awaitFollowers(
        _ start: Int64, until deadline: MonotonicTime, _ completion: @escaping (Result<Int64, Refusal>) -> Void
    ) {
        guard let leadership = hosted.replica.leadership, !hosted.replica.isClosed else {
            return completion(.failure(Refusal(error: .notLeaderOrFollower)))
        }
        if leadership.haveFollowersDeleted(before: start) { return completion(.success(start)) }
        guard resources.loop.now < deadline else { return completion(.failure(Refusal(error: .requestTimedOut))) }
        resources.loop.schedule(after: PartitionRetention.followerInterval) {
            awaitFollowers(start, until: deadline, completion)
        }
    }

    private func storeStart(_ start: Int64, attempts: Int, _ completion: @escaping (Result<Int64, Refusal>) -> Void) {
        guard !hosted.replica.isClosed else { return completion(.failure(Refusal(error: .notLeaderOrFollower))) }
        let checkpoint = hosted.checkpoint
        let deletedOffset = log.deletedOffset
        let truncations = hosted.status.truncations
        resources.keep(checkpoint) { isKept in
            if isKept {
                // A log that has begun anew meanwhile may start lower.
                if truncations == hosted.status.truncations {
                    hosted.beginning.keptLocalStart = max(hosted.beginning.keptLocalStart, checkpoint.logStartOffset)
                    hosted.beginning.keptDeletedOffset = max(hosted.beginning.keptDeletedOffset, deletedOffset)
                    resources.host.keptStartMoved(hosted)
                }
                return completion(.success(start))
            }
            guard attempts > 1 else { return completion(.failure(Refusal(error: .kafkaStorageError))) }
            resources.freeSpace(in: hosted.directory)
            resources.loop.schedule(after: PartitionRetention.retryInterval) {
                storeStart(start, attempts: attempts - 1, completion)
            }
        }
    }
}

extension PartitionResources {
    /// Stores a checkpoint at once; `completion` receives whether it is durable.
    func keep(_ checkpoint: LogCheckpoint, completion: @escaping (Bool) -> Void) {
        let reply = loop.expect(completion)
        directoryManager(of: checkpoint.directory).mailbox.post(.keep(checkpoint, reply: reply))
    }
}

extension SegmentDeletion {
    fileprivate func renamed() -> FileError? { FileError.caught(rename) }
    fileprivate func removed() -> FileError? { FileError.caught(remove) }
}

extension FileError {
    /// The error that an action ends with; nil where it succeeds.
    static func caught(_ action: () throws(FileError) -> Void) -> FileError? {
        do throws(FileError) {
            try action()
            return nil
        } catch {
            return error
        }
    }
}
