import MartletFiles

/// The state of a log after recovery, from which `Log` is made.
public struct RecoveredLog: Sendable {
    public internal(set) var configuration: LogConfiguration
    /// The first offset on the disk. Recovery knows nothing of the bucket.
    public internal(set) var logStartOffset: Int64
    public internal(set) var logEndOffset: Int64
    /// Everything below this offset is durable.
    public internal(set) var syncedOffset: Int64
    /// The events of the recovery, in order.
    public internal(set) var events: [LogEvent]
    /// Everything below this offset was compacted. Set by the caller, who reads the directory's checkpoint.
    public var cleanedOffset: Int64 = 0
    /// Everything below this offset was committed, as far as the last run knew. Set by the caller as well.
    public var highWatermark: Int64 = 0
    /// See `Log.deletedOffset`. The caller raises it to what the directory's checkpoint says.
    public var deletedOffset: Int64 = 0
    /// See `Log.undecidedOffsets`.
    var undecidedOffsets: [Range<Int64>] = []
    /// See `Log.lostSummaryEnd`.
    var lostSummaryEnd: Int64 = 0
    /// Bytes of batches whose checksums were compared.
    public var checkedBytes: Int64 {
        events.reduce(0) { if case .recovered(_, _, let bytes) = $1 { $0 + bytes } else { $0 } }
    }
    /// Whether the log's checkpoint has to be stored again before the log takes records. Its recovery point is beyond the log's
    /// end, or its start was not believed, or it may be from before a restart of the log.
    public var isCheckpointWrong: Bool {
        events.contains {
            switch $0 {
            case .endsBeforeRecoveryPoint, .restarted, .startNotBelieved: true
            default: false
            }
        }
    }
    var segments: SegmentSet
    var producers: ProducerState
    var epochs: LeaderEpochCache
    var snapshotOffsets: [Int64]
    /// See `Log.hasGaps`.
    var hasGaps = false
    /// See `Log.upgradeOffset`.
    var upgradeOffset: Int64 = 0
    var deferredSync = DeferredSync.none
    /// nil if recovery has written all its files.
    var remainder: RecoveryRemainder?

    /// Whether the log must not be used before `LogRecovery.sync`.
    public var needsSync: Bool { deferredSync != .none }

    /// Stores that an earlier version has written the sealed segments, so that gaps in them are no damage. Blocks.
    ///
    /// - Throws: if the marker cannot be stored, unless the disk is full.
    public mutating func markUpgraded() throws(FileError) {
        guard !hasGaps, segments.segments.count > 1 else { return }
        upgradeOffset = segments.active.baseOffset
        // Recovery has assumed that these segments have no gaps, which must not be stored.
        for (index, segment) in segments.segments.dropLast().enumerated() where segment.offsetChecksums.isEmpty {
            segments.segments[index].offsetChecksums = OffsetChecksums(nextOffset: segment.baseOffset)
        }
        do {
            try segments.location.createMarker(LogFiles.digits(upgradeOffset) + LogFiles.upgradeSuffix)
        } catch {
            guard error.isOutOfSpace else { throw error }
        }
    }

    /// What recovery has left to a sync of the file system.
    enum DeferredSync {
        case none
        case files
        /// The leader epochs are in a temporary file as well, which gets its name after that sync.
        case filesAndLeaderEpochs
    }
}

/// What a recovery could not write because the disk was full. The log opens all the same, since only an open log can free
/// space. As after a `SyncRemainder`, its next sync writes these files, the leader epochs and the missing index entries.
struct RecoveryRemainder: Sendable {
    /// The recovery point stays here until then, so that another recovery would find out the same.
    var recoveryPoint: Int64
    var snapshots: [WaitingSnapshot]
}
