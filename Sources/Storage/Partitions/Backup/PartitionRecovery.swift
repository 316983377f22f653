import MartletBugInjection
public import MartletBytes
import MartletDiskScheduler
import MartletLogStorage
public import MartletMetadata
import MartletRecords
import MartletReplication
import MartletRuntime

extension HostedPartition {
    public var recovery: PartitionRecovery { PartitionRecovery(hosted: self) }
}

/// Changes the log of an elected leader that has to recover from the bucket. The replica has no role meanwhile, so
/// clients and followers get an error that they retry.
///
/// Each completion gets whether the step has succeeded. A step that appends has to begin before the writes of a tick.
public struct PartitionRecovery {
    /// The largest gap between two batches, about what a segment's indexes can express.
    private static let longestGap = Int64(Int32.max)
    private static let syncPollInterval = Interval.milliseconds(2)

    let hosted: HostedPartition
    private var log: Log { hosted.log }
    private var resources: PartitionResources { hosted.resources }

    /// Whether the broker is the partition's leader in the metadata, and does not serve yet.
    public var isActive: Bool { hosted.status.isRecovering && !hosted.replica.isClosed }

    /// Whether the replica has to recover before it may lead.
    var isDue: Bool {
        let pointer = resources.image.remote[hosted.key]
        // A truncation that has begun would otherwise remove records of the new leader.
        if pointer.recovery != nil || hosted.status.isTruncatingForRecovery { return true }
        if PlantedBug.leaderIgnoresPointer.isOn { return false }
        return !hasRecords(before: pointer.offsets.upperBound, lastEpoch: pointer.lastEpoch)
    }

    /// Whether the log has all records before `end` that another copy has, whose last one is of `lastEpoch`. Two logs
    /// that have a record of the same leader epoch at the same offset are equal up to there (KIP-101).
    public func hasRecords(before end: Int64, lastEpoch: LeaderEpoch) -> Bool {
        guard log.logEndOffset >= end else { return false }
        guard lastEpoch != .unknown, let epoch = log.leaderEpoch(at: end - 1) else { return true }
        return epoch == lastEpoch
    }

    /// Removes the records from `offset` on.
    public func truncate(to offset: Int64, completion: @escaping (Bool) -> Void) {
        runTruncation(to: .end(offset), completion: completion)
    }

    /// Removes all records. The log then begins at `offset`.
    public func restart(at offset: Int64, completion: @escaping (Bool) -> Void) {
        runTruncation(to: .beginning(offset), completion: completion)
    }

    /// Removes all records from the disk. The log then goes on where its tier ends.
    public func restartAtEndOfTier(completion: @escaping (Bool) -> Void) {
        runTruncation(to: .endOfTier, completion: completion)
    }

    private func runTruncation(to target: PartitionTruncation.Target, completion: @escaping (Bool) -> Void) {
        guard isActive, !hosted.status.isTruncatingForRecovery else { return completion(false) }
        hosted.status.isTruncatingForRecovery = true
        let truncation = PartitionTruncation(hosted, target, resources) { isTruncated in
            hosted.status.isTruncatingForRecovery = false
            completion(isTruncated)
            if isActive { resources.host.assignRole(hosted) }
        }
        truncation.begin()
    }

    /// Appends batches as the bucket has them.
    ///
    /// - Parameter offset: the log has to reach this offset. The bucket has no record between it and the first batch.
    public func append(_ batches: [UInt8], at offset: Int64, completion: @escaping (Bool) -> Void) {
        guard isActive, !hosted.status.isTruncatingForRecovery else { return completion(false) }
        let memory = resources.outcomes.allocate(batches.count)
        batches.withUnsafeBytes { memory.copyMemory(from: $0) }
        do {
            try hosted.follower.follow(records: memory, fetchOffset: offset, completion: completion)
        } catch {
            completion(false)
        }
    }

    /// Does what is left when the log has the bucket's records, and makes all of it durable.
    ///
    /// - Parameter offsets: those of the pointer. The records before them are deleted.
    public func finish(_ pending: PendingRecovery, offsets: Range<Int64>, completion: @escaping (Bool) -> Void) {
        let batches = closingBatches(for: pending, minimumEnd: max(pending.minimumEndOffset, offsets.upperBound))
        append(batches, at: log.logEndOffset) { isAppended in
            guard isAppended else { return completion(false) }
            sync(upTo: log.logEndOffset) { isSynced in
                guard isSynced else { return completion(false) }
                hosted.follower.leaderAdvanced(highWatermark: offsets.upperBound, logStartOffset: 0)
                hosted.retention.raiseStart(to: offsets.lowerBound) { completion((try? $0.get()) != nil) }
            }
        }
    }

    /// Builds the abort markers, and the empty batches that advance the log to `minimumEnd`.
    private func closingBatches(for pending: PendingRecovery, minimumEnd: Int64) -> [UInt8] {
        let firstOwnOffset = hosted.isReadOnly ? hosted.status.mirrorFence?.firstOwnOffset : nil
        // A mirror gets the markers and the missing records from its source, or writes them when it is promoted.
        if let firstOwnOffset, minimumEnd < firstOwnOffset { return [] }
        var batches: [UInt8] = []
        var end = log.logEndOffset
        func add(_ batch: [UInt8], at offset: Int64) {
            batches += Self.placing(batch, at: offset, epoch: hosted.replica.leaderEpoch)
            end = offset + 1
        }
        func advance(to offset: Int64) {
            // An epoch begins with its first batch. Behind a gap, a former leader would keep the records that it has in that gap.
            if batches.isEmpty, end < offset { add(Self.emptyBatch, at: end) }
            while end < offset { add(Self.emptyBatch, at: min(offset - 1, end + Self.longestGap)) }
        }

        if pending.abortsTransactions || firstOwnOffset != nil, !PlantedBug.recoveryLeavesTransactionsOpen.isOn {
            for producer in log.openTransactions { add(abortMarker(for: producer), at: end) }
        }
        if let firstOwnOffset {
            // The topic was promoted, and the log lacks the end of its mirrored part.
            advance(to: firstOwnOffset - 1)
            add(
                MirrorEndMarker.batch(timestamp: resources.loop.wallTime.timestamp).withUnsafeBytes { Array($0) },
                at: end)
        }
        advance(to: minimumEnd)
        return batches
    }

    private func abortMarker(for producer: Log.Producer) -> [UInt8] {
        let marker = EndTransactionMarker(.abort, coordinatorEpoch: max(producer.coordinatorEpoch, 0))
        let batch = marker.batch(
            producerId: producer.id, producerEpoch: producer.epoch, timestamp: resources.loop.wallTime.timestamp)
        return batch.withUnsafeBytes { Array($0) }
    }

    private static var emptyBatch: [UInt8] {
        var batch = [UInt8](repeating: 0, count: RecordBatchHeader.size)
        batch.withUnsafeMutableBytes { RecordBatchHeader(emptyAt: 0, leaderEpoch: -1).store(in: $0) }
        return batch
    }

    private static func placing(_ batch: [UInt8], at offset: Int64, epoch: LeaderEpoch) -> [UInt8] {
        var placed = batch
        placed.withUnsafeMutableBytes { memory in
            guard var storable = try? StorableBatch(memory) else { preconditionFailure("a new batch is whole") }
            storable.assign(baseOffset: offset, partitionLeaderEpoch: epoch.rawValue)
        }
        return placed
    }

    /// A topic that does not sync before it acknowledges would otherwise lose the download in a power failure, after the
    /// metadata has said that it is complete.
    private func sync(upTo offset: Int64, completion: @escaping (Bool) -> Void) {
        guard isActive, log.failure == nil, log.logEndOffset >= offset, !resources.disk.isClosed else {
            return completion(false)
        }
        guard log.durableOffset < offset else { return completion(true) }
        log.requestSyncOfAllWrites()
        resources.disk.requestSync(hosted)
        resources.loop.schedule(after: Self.syncPollInterval) { sync(upTo: offset, completion: completion) }
    }
}
