import MartletBytes
import MartletDiskScheduler
import MartletFiles
import MartletLogStorage
import MartletLogging
import MartletMetadata
import MartletReplication
import MartletRuntime

/// One truncation of an open partition's log.
///
/// Its steps: *waiting* until nothing else uses the files, and a replay would not write to them; *preparing*, from when
/// on the log has its new offsets; *storing* them in the checkpoints; *cutting* the files. A step that fails on a full
/// disk is retried until there is space.
final class PartitionTruncation {
    enum Target {
        /// No record from this offset on stays.
        case end(Int64)
        /// No record stays, and the log begins at this offset.
        case beginning(Int64)
        /// No record stays on the disk, and the log goes on where its tier ends. A tiered log does this too in place of
        /// ending or beginning among the records that only the bucket has.
        case endOfTier
        /// All records stay, and damaged files are replaced.
        case repaired(LogRepair)
    }

    /// Whether the records that a truncation removes stay in `.cut` files.
    enum RemovedRecords {
        case kept
        /// They stay if one of them may be committed.
        case keptIfCommitted
        /// The caller has verified another copy.
        case erased
    }

    private static let restInterval = Interval.milliseconds(1)
    private static let retryInterval = Interval.seconds(1)

    private let hosted: HostedPartition
    private let target: Target
    private let resources: PartitionResources
    /// The leader epoch in which the log was compared with the leader's.
    private let leaderEpoch: LeaderEpoch
    private let completion: (Bool) -> Void
    /// The end of the tier, once its summary has been downloaded.
    private var tierEnd: (offset: Int64, summary: LogSummary)?
    private let removedRecords: RemovedRecords

    init(
        _ hosted: HostedPartition, _ target: Target, _ resources: PartitionResources,
        removedRecords: RemovedRecords = .keptIfCommitted, _ completion: @escaping (Bool) -> Void
    ) {
        self.removedRecords = removedRecords
        self.hosted = hosted
        self.target = target
        self.resources = resources
        leaderEpoch = hosted.replica.leaderEpoch
        self.completion = completion
    }

    private var log: Log { hosted.log }
    private var dropsRecords: Bool { if case .repaired = target { false } else { true } }
    private var isPossible: Bool { !hosted.replica.isClosed && log.failure == nil && !resources.disk.isClosed }

    // MARK: Waiting

    func begin() {
        guard isPossible else { return completion(false) }
        // The broker may lead now, and have taken records that must not be cut.
        guard hosted.replica.leaderEpoch == leaderEpoch || !dropsRecords else { return completion(true) }
        if log.isCompacting { return resources.host.endCompaction(hosted) { [self] in begin() } }
        if case .end(let offset) = target, offset >= log.logEndOffset, log.hasLoggedWrites { return completion(true) }
        guard log.isIdle, hosted.beginning.deletions.isEmpty else {
            resources.disk.requestRelease(hosted)
            resources.loop.schedule(after: PartitionTruncation.restInterval) { [self] in begin() }
            return
        }
        switch target {
        // Once tiering is turned off, a replica has to get all records onto its disk.
        case .beginning(let offset) where !hosted.tiering.isEnabled: restart(at: offset, after: nil)
        case .beginning(let offset): restart(at: offset)
        case .endOfTier: restartAtEndOfTier()
        case .repaired(let repair): apply(repair)
        case .end(let offset) where offset >= log.logEndOffset: completion(true)
        case .end(let offset) where offset < log.localStartOffset: restart(at: offset)
        case .end(let offset): findCut(before: offset)
        }
    }

    private func apply(_ repair: LogRepair) {
        guard log.syncedOffset == log.logEndOffset else {
            log.requestSyncOfAllWrites()
            resources.disk.requestSync(hosted)
            resources.loop.schedule(after: PartitionTruncation.restInterval) { [self] in begin() }
            return
        }
        guard let truncation = log.beginRepair(repair, now: resources.loop.wallTime) else { return completion(false) }
        prepare(truncation)
    }

    private func findCut(before offset: Int64) {
        hosted.runQuery(log.cut(before: offset)) { [self] found in
            switch found {
            case .failure(let error) where error.isMissing:
                hosted.repair.reportBadFile(at: max(offset - 1, 0))
                completion(false)
            case .failure(let error):
                resources.disk.fail(hosted, with: error)
                completion(false)
            case .success(let cut):
                // The response may have taken a while.
                guard isPossible, log.isIdle, hosted.beginning.deletions.isEmpty,
                    hosted.replica.leaderEpoch == leaderEpoch
                else { return begin() }
                if removesRecordsOfLeader(cut, before: offset) {
                    // The follower backs off, and then compares its log with the leader's again.
                    guard !mayBeElected else { return giveUpEligibility() }
                    noteMissing(cut.end..<offset)
                }
                if cut.end < log.localStartOffset { return restart(at: cut.end) }
                truncate(at: cut)
            }
        }
    }

    /// Whether a follower's cut also removes records that the leader has, and that may be committed. Its high watermark lags,
    /// so damage above that counts too.
    private func removesRecordsOfLeader(_ cut: LogCut, before offset: Int64) -> Bool {
        guard removedRecords == .keptIfCommitted, case .follower = hosted.replica.role, cut.end < offset else {
            return false
        }
        return cut.end < hosted.replica.highWatermark || log.corruptOffsets.contains { $0.overlaps(cut.end..<offset) }
    }

    private var mayBeElected: Bool {
        guard let state = resources.image.topics[hosted.key] else { return false }
        return (state.inSyncReplicas + state.eligibleLeaderReplicas).contains(hosted.replica.node)
    }

    /// Such a cut has to wait until the metadata no longer lets this replica lead. Otherwise:
    ///
    /// 1. An in-sync follower has damage at the offsets 32 to 95, and truncates an uncommitted batch at offset 96.
    /// 2. The log ends at offset 32, where its intact batches do. The follower is elected before it has fetched the rest.
    /// 3. The intact replicas truncate the committed records.
    private func giveUpEligibility() {
        resources.host.giveUpEligibility(hosted)
        completion(false)
    }

    private func noteMissing(_ offsets: Range<Int64>) {
        resources.log.warning(
            "a truncation also removes committed records that the leader has: this replica fetches them again",
            metadata: metadata(offsets))
        // The leader may have compacted these offsets, which `MissedDeletions` has to notice.
        hosted.status.hasBeenInSync = false
        hosted.status.missedDeletions = .unknown
    }

    private func truncate(at cut: LogCut) {
        let kept = offsetsToKeep(removingFrom: cut.end)
        var truncation = log.beginTruncation(at: cut, now: resources.loop.wallTime)
        truncation.keepsCutRecords = kept != nil
        if let kept { report(kept) }
        prepare(truncation)
    }

    /// The offsets because of which the removed records stay in `.cut` files; nil if they are erased.
    ///
    /// - Parameter offset: the first removed one that is neither deleted nor said to be in the bucket.
    private func offsetsToKeep(removingFrom offset: Int64) -> Range<Int64>? {
        let first = max(offset, log.localStartOffset)
        switch removedRecords {
        case .erased:
            return nil
        case .kept:
            return log.localStartOffset < log.logEndOffset ? log.localStartOffset..<log.logEndOffset : nil
        case .keptIfCommitted:
            // A follower's high watermark lags, so after a doubtful election all its records may be committed.
            let end = hosted.election.isDoubted ? log.logEndOffset : hosted.replica.highWatermark
            return first < end && !hosted.status.isBeingEmptied ? first..<end : nil
        }
    }

    /// Logs that the leader lacks the kept records, unless it has them all.
    private func report(_ kept: Range<Int64>) {
        guard removedRecords == .keptIfCommitted else { return }
        if case .end(let leaderEnd) = target, leaderEnd >= kept.upperBound { return }
        let metadata = metadata(kept)
        guard kept.lowerBound < hosted.replica.highWatermark else {
            return resources.log.warning(
                "the leader lacks records that may have been committed: this replica keeps them in files named .cut",
                metadata: metadata)
        }
        resources.log.error(
            "the leader lacks committed records, after an unclean election or with a directory from a backup: this replica keeps them in files named .cut",
            metadata: metadata)
    }

    private func metadata(_ offsets: Range<Int64>) -> LogMetadata {
        ["directory": "\(log.directory)", "first": .init(offsets.lowerBound), "end": .init(offsets.upperBound)]
    }

    private func restart(at offset: Int64) {
        if let tier = log.tier, offset < tier.offsets.upperBound { return restartAtEndOfTier() }
        restart(at: offset, after: nil)
    }

    private func restartAtEndOfTier() {
        if let tierEnd { return restart(at: tierEnd.offset, after: tierEnd.summary) }
        // A deposed leader may ask for the same truncation again and again. The failure makes the follower back off.
        guard !hosted.tiering.isEmptyAtEndOfTier else { return completion(false) }
        guard removedRecords != .kept else { return downloadSummary() }
        hosted.tierVerification.verifyWholeDisk { [self] isIntact in
            if isIntact { downloadSummary() } else { completion(false) }
        }
    }

    private func downloadSummary() {
        hosted.tiering.downloadSummary { [self] downloaded in
            guard let downloaded else { return completion(false) }
            tierEnd = downloaded
            begin()
        }
    }

    private func restart(at offset: Int64, after summary: LogSummary?) {
        // The records before the offset are deleted, or the bucket has them.
        let kept = offsetsToKeep(removingFrom: offset)
        var truncation = log.beginRestart(at: offset, after: summary, now: resources.loop.wallTime)
        truncation.keepsCutRecords = kept != nil
        if let kept { report(kept) }
        hosted.beginning = LogBeginning(of: log)
        prepare(truncation)
    }

    // MARK: The disk

    private func prepare(_ truncation: LogTruncation) {
        // The broker may become the leader before the files are cut.
        if dropsRecords { hosted.replica.logWasCut() }
        hosted.tail.clear()
        hosted.status.truncations += 1
        resources.disk.hold(hosted)
        guard truncation.needsPreparation else { return store(truncation) }
        run({ [truncation] () throws(FileError) in try truncation.prepare() }) { [self] in store(truncation) }
    }

    private func store(_ truncation: LogTruncation) {
        guard isPossible else { return abandon() }
        resources.keep(hosted.checkpoint) { [self] isKept in
            guard isKept else { return retry { [self] in store(truncation) } }
            run({ () throws(FileError) in try truncation.perform() }, completion: end)
        }
    }

    /// Runs a step on the pool, and retries as long as it fails for lack of space.
    private func run<Value: Sendable>(
        _ step: @escaping @Sendable () throws(FileError) -> Value, completion next: @escaping (Value) -> Void
    ) {
        guard isPossible else { return abandon() }
        resources.change(
            in: hosted.directory,
            job: { () -> Result<Value, FileError> in
                do throws(FileError) { return .success(try step()) } catch { return .failure(error) }
            }
        ) { [self] outcome in
            switch outcome {
            case .success(let value): next(value)
            case .failure(let error) where error.isTransient: retry { [self] in run(step, completion: next) }
            case .failure(let error):
                if isPossible { resources.disk.fail(hosted, with: error) }
                abandon()
            }
        }
    }

    /// Meanwhile the broker may stop: the next start recovers the log.
    private func retry(_ step: @escaping () -> Void) {
        resources.freeSpace(in: hosted.directory)
        resources.disk.release(hosted)
        resources.loop.schedule(after: PartitionTruncation.retryInterval) { [self] in
            resources.disk.hold(hosted)
            step()
        }
    }

    // MARK: The end

    private func end(_ recovered: RecoveredLog) {
        log.endTruncation(recovered)
        resources.disk.release(hosted)
        guard isPossible else { return finish(false) }
        resources.outcomes.markMoved(hosted)
        if hosted.repair.isNeeded { resources.host.foundDamage(hosted) }
        guard dropsRecords else {
            hosted.diskSynced()
            return finish(true)
        }
        resources.log.info(
            tierEnd == nil ? "truncated the log" : "the log goes on where the bucket ends",
            metadata: [
                "topic": "\(hosted.id.topic)", "partition": .init(hosted.id.partition),
                "start": .init(log.logStartOffset), "end": .init(log.logEndOffset),
            ])
        finish(true)
    }

    /// The partition was closed, or its directory has failed: its log stays as it is until it is recovered.
    private func abandon() {
        log.abandonTruncation()
        resources.disk.release(hosted)
        finish(false)
    }

    private func finish(_ isTruncated: Bool) {
        if isTruncated, dropsRecords {
            hosted.replica.logWasCut()
            // Fetched batches may have been removed before their sync. Their fetcher would wait for it for ever.
            hosted.following.failAll()
        }
        completion(isTruncated)
        let queries = hosted.status.postponedQueries
        hosted.status.postponedQueries = []
        for query in queries { query() }
        hosted.retention.runPostponedCheck()
    }
}
