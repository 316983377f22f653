import MartletClocks

/// The operations that temporarily interrupt a partition's normal work.
struct PartitionStatus {
    /// Whether its offsets have changed since they were last reported for the checkpoint files.
    var hasMoved = false
    var move = MovePhase.none
    var repair = RepairPhase.none
    /// Set if a file of the open log is missing or damaged: see `LogRepair.rebuild`.
    var rebuildFrom: Int64?
    /// See `PartitionRepair.recent`.
    var repairedOffsets: [Range<Int64>] = []
    /// Whether this leader has no contact with etcd or any other in-sync replica. Another broker may lead by now.
    var isIsolated = false
    /// Set if the topic is, or was, mirrored from another cluster.
    var mirrorFence: MirrorWriteFence?
    /// How many more bytes the leader of a queue's partition accepts; nil for no limit. See `PartitionQueueLimits`.
    var queueRoom: Int64?
    /// Where the source of a mirrored partition began when this replica last fetched from it. A follower never does, and
    /// deletes what its leader has deleted.
    var sourceStartOffset: Int64 = 0
    /// Whether the log is being emptied because it may have missed deletions. It follows no leader meanwhile.
    var isBeingEmptied = false
    /// Whether the replica has been in sync under a leader since its log was opened. It is reset when a truncation removes
    /// committed records that the leader has.
    var hasBeenInSync = false
    var missedDeletions = MissedDeletions.State.unknown
    /// Whether an elected leader is truncating a damaged end. It has no role meanwhile.
    var isDroppingDamagedEnd = false
    /// Whether the broker is elected, but has to recover from the bucket before it leads.
    var isRecovering = false
    /// Whether that recovery is truncating the log.
    var isTruncatingForRecovery = false
    /// Whether that recovery waits for the write of empty batches.
    var isFillingSkippedOffsets = false
    /// Whether an upload copies the whole log, which must not be compacted meanwhile.
    var isCompactionPaused = false
    /// When the last full copy to the bucket has ended.
    var fullCopyEndTime = WallTime.distantPast
    var reassignment = ReassignmentPhase.none
    var limit = ReassignmentLimit.none
    /// How many truncations of the log have begun.
    var truncations = 0
    /// Queries of the log that wait for the end of its truncation.
    var postponedQueries: [() -> Void] = []

    /// Whether the log takes no batches, so that its files come to rest.
    var isDraining: Bool { move == .draining || repair == .replacing }
}

/// The phase of a partition's move to another log directory.
enum MovePhase {
    /// No move is in progress.
    case none
    /// Its segments are copied while it serves requests as usual; none of them is compacted.
    case copying
    /// It accepts no more batches until all that it has is durable and copied.
    case draining
}

/// The phase of a replica that a reassignment adds.
enum ReassignmentPhase {
    /// No reassignment is adding the replica.
    case none
    /// The replica has had no response from the leader yet.
    case beginning
    /// The leader's first response had this high watermark.
    case copying(upTo: Int64)

    mutating func update(isBeingAdded: Bool) {
        if !isBeingAdded {
            self = .none
        } else if case .none = self {
            self = .beginning
        }
    }

    mutating func leaderReported(highWatermark: Int64) {
        if case .beginning = self { self = .copying(upTo: highWatermark) }
    }

    /// Whether a log with this end has only records that the partition had when the reassignment began.
    func isCopyingOldRecords(logEndOffset: Int64) -> Bool {
        switch self {
        case .none: false
        case .beginning: true
        case .copying(let end): logEndOffset <= end
        }
    }
}

/// The phase of the repair of a partition's damaged records.
enum RepairPhase {
    /// No damage is known, or no other copy is expected to have the records.
    case none
    /// The records are fetched from other copies, while the partition serves all others.
    case copying
    /// The log takes no batches until the repaired segment is a part of it.
    case replacing
}
