import MartletBugInjection
public import MartletBytes
import MartletDiskScheduler
import MartletFiles
import MartletLogStorage
import MartletLogging
import MartletMetadata
import MartletRecords
import MartletReplication
import MartletRuntime

/// The position from which a follower fetches next.
public struct FollowPosition: Sendable, Equatable {
    /// The follower has all records before this offset. Without a `durableOffset`, they are as durable as the topic demands.
    public let offset: Int64
    /// The leader epoch of the last record before `offset`; unknown if there is none.
    public let lastEpoch: LeaderEpoch
    /// The leader epoch in which the follower knows its leader.
    public let leaderEpoch: LeaderEpoch
    /// Where the log starts, also after a restart.
    public let logStartOffset: Int64
    public let highWatermark: Int64
    /// The end of the durable records, if those from there to `offset` are still being stored.
    public var durableOffset: Int64?
}

extension FormatLevel {
    /// Whether every leader reads the `durableOffset` of a fetch. An earlier one would take all before the fetch offset for durable.
    fileprivate var hasFetchesWhileStoring: Bool { self >= .eight }
}

/// Why a follower has not taken what its leader sent.
public enum FollowRefusal: Error, Sendable, Equatable {
    /// The bytes are damaged, or do not follow the end of the log.
    case corrupt
    /// The disk takes no writes now, or the partition has another role.
    case unavailable
    /// The log may have records that the leader has deleted by compaction. They are replaced first.
    case missedDeletions
}

extension HostedPartition {
    public var follower: PartitionFollower { PartitionFollower(hosted: self) }
}

/// Brings a partition's log in line with that of its leader.
public struct PartitionFollower {
    public let hosted: HostedPartition

    private var log: Log { hosted.log }
    private var replica: Partition { hosted.replica }
    private var resources: PartitionResources { hosted.resources }

    /// How long a throttle delays the follower's next fetch.
    public var followerPause: Interval { ReplicationThrottle(hosted: hosted).followerPause }

    /// The room that the disk has for the follower's next fetch.
    public var diskRoom: DiskRoom? { resources.admission.roomForFollower(in: hosted.directory) }

    public var followPosition: FollowPosition { position(at: log.followedOffset) }

    /// The position behind the records that are being stored; nil if there are none, or if the leader may not be told.
    public var positionWhileStoring: FollowPosition? {
        guard log.followedOffset < log.logEndOffset, resources.image.formatLevel.hasFetchesWhileStoring else {
            return nil
        }
        var position = position(at: log.logEndOffset)
        position.durableOffset = log.followedOffset
        return position
    }

    private func position(at offset: Int64) -> FollowPosition {
        let lastEpoch = offset > 0 ? log.leaderEpoch(at: offset - 1) : nil
        return FollowPosition(
            offset: offset, lastEpoch: lastEpoch ?? .unknown, leaderEpoch: replica.leaderEpoch,
            logStartOffset: hosted.retention.keptStart, highWatermark: replica.highWatermark)
    }

    /// Appends batches as the leader has them.
    ///
    /// - Parameters:
    ///   - records: whole batches, perhaps with the beginning of another one behind them. They must stay valid until
    ///     the end of the tick. Without any, `completion` runs when all that the log has is durable.
    ///   - fetchOffset: the offset that the leader was asked for. It has no record between that and the first batch.
    ///   - completion: runs once if this succeeds: with true when all of it is durable, with false if it could not be stored.
    ///     It may run before this returns.
    /// - Throws: if this replica is not a follower or accepts no writes now, or a batch is damaged or does not fit the
    ///   log.
    public func follow(
        records: UnsafeMutableRawBufferPointer, fetchOffset: Int64, completion: @escaping (Bool) -> Void
    ) throws(FollowRefusal) {
        guard acceptsReplicatedBatches, replica.failure == nil, !resources.disk.isFailed(hosted.directory),
            !hosted.status.isDraining
        else { throw .unavailable }
        try hosted.missedDeletions.check(UnsafeRawBufferPointer(records), fetchOffset: fetchOffset)
        // The disk scheduler hears of the batches only after the last one, because it may write at once. Otherwise:
        //
        // 1. The batches up to offset 25 are written early. The disk is full, so the log is reverted to offset 0.
        // 2. The loop appends the batch at offset 26, and the smaller rest of the response fits on the disk.
        // 3. The follower fetches from the end of its log, and joins the in-sync replicas without the offsets 0 to 25.
        var appendedBytes = 0
        defer {
            if appendedBytes > 0 { hosted.scheduleWrite(bytes: appendedBytes, resources) }
        }
        var batches = FetchedBatches(records, leaderEpoch: replica.leaderEpoch)
        var previousEndOffset = fetchOffset
        while let batch = try PartitionFollower.next(&batches) {
            // The log accepts a gap, because compaction leaves gaps. The response proves one only from
            // `previousEndOffset` on.
            guard log.logEndOffset >= previousEndOffset || PlantedBug.followerAppendsAfterRevert.isOn else {
                throw .corrupt
            }
            switch log.append(
                batch, leaderEpoch: replica.leaderEpoch, now: resources.loop.wallTime, origin: .replication)
            {
            case .appended where PlantedBug.followerAppendsAfterRevert.isOn:
                resources.disk.stage(hosted, bytes: batch.bytes.count)
            case .appended: appendedBytes += batch.bytes.count
            // The fetch was sent again.
            case .duplicate: break
            case .rejected(.beginsBeforeEmptyLog):
                return followAnew(from: batch.header.baseOffset, Array(records), completion)
            case .rejected(.divergesFromDeletedRecords):
                return followAnew(from: log.logStartOffset, Array(records), completion)
            case .rejected(.storage): throw .unavailable
            case .rejected: throw .corrupt
            }
            previousEndOffset = batch.header.nextOffset
        }
        ReplicationThrottle(hosted: hosted).received(records.count)
        hosted.following.wait(for: log.logEndOffset, completion)
        // Normally the end of a write or sync does this, but none is pending.
        if log.acknowledgeableOffset >= log.logEndOffset {
            resources.loop.perform { hosted.following.stored(upTo: log.followedOffset) }
        }
        resources.loop.requestEndOfTick()
    }

    /// A leader that recovers follows the bucket.
    private var acceptsReplicatedBatches: Bool {
        if case .follower = replica.role { true } else { hosted.status.isRecovering }
    }

    /// Restarts an empty log that the leader's first batch does not fit. As in Kafka the same bytes are appended then.
    /// The offset may lie before the start of the leader's log, where the leader refuses a fetch.
    private func followAnew(from offset: Int64, _ records: [UInt8], _ completion: @escaping (Bool) -> Void) {
        restart(at: offset) { isDone in
            guard isDone else { return completion(false) }
            let memory = resources.outcomes.allocate(records.count)
            memory.copyBytes(from: records)
            do throws(FollowRefusal) { try follow(records: memory, fetchOffset: offset, completion: completion) } catch
            {
                completion(false)
            }
        }
    }

    static func next(_ batches: inout FetchedBatches) throws(FollowRefusal) -> StorableBatch? {
        do throws(FetchedBatchError) { return try batches.next() } catch { throw .corrupt }
    }

    /// Applies the leader's log start offset and high watermark.
    public func leaderAdvanced(highWatermark: Int64, logStartOffset: Int64) {
        // Responses still arrive while the log is closed for the end of a move.
        guard !replica.isClosed else { return }
        // A mirror and a recovery from the bucket copy a history, however soon their followers get it.
        log.backlogEndOffset = hosted.isReadOnly || hosted.status.isRecovering ? .max : highWatermark
        hosted.status.reassignment.leaderReported(highWatermark: highWatermark)
        hosted.missedDeletions.leaderReported(highWatermark: highWatermark)
        replica.leaderReported(
            highWatermark: highWatermark, logStartOffset: logStartOffset, into: &resources.outcomes.acknowledgements)
        hosted.retention.followLeaderStart()
    }

    /// Cuts the log so that it ends at `offset`, while it stays open: waits until nothing is written, synced or
    /// compacted, does the disk's work on the pool, then goes on. Nothing may be appended meanwhile.
    ///
    /// Batches stay whole: where `offset` lies inside one the log's end is lower afterwards. Where nothing is left of
    /// what can be read the log begins anew there, as after `restart`.
    ///
    /// If a newer leader epoch begins before the log can be cut, the log stays as it is: it has to be compared with the
    /// new leader's.
    ///
    /// - Parameter completion: receives whether the log ends at or before `offset` now; false where the partition was closed,
    ///   or its log directory has failed. It is also false while the cut would take committed records from a replica that may be elected.
    public func truncate(to offset: Int64, completion: @escaping (Bool) -> Void) {
        PartitionTruncation(hosted, .end(offset), resources, completion).begin()
    }

    /// Drops everything; the log is empty then and begins at `offset`. For a follower whose leader has nothing older.
    /// Otherwise as `truncate`. A tiered log begins no lower than at the end of its tier.
    public func restart(at offset: Int64, completion: @escaping (Bool) -> Void) {
        PartitionTruncation(hosted, .beginning(offset), resources, completion).begin()
    }

    /// Drops everything from the disk, and lets the log go on where the bucket ends. For a follower whose leader has
    /// responded with OFFSET_MOVED_TO_TIERED_STORAGE. It fails while the follower's metadata is behind the leader's,
    /// and while the bucket lacks records of this disk.
    public func restartAtEndOfTier(completion: @escaping (Bool) -> Void) {
        guard let tier = log.tier, tier.offsets.upperBound > log.logEndOffset else { return completion(false) }
        PartitionTruncation(hosted, .endOfTier, resources, completion).begin()
    }
}
