import MartletLogStorage

/// The deleted prefix of a log, and how much of it a restart would still find.
struct LogBeginning {
    /// The local start that a restart would find; the log's own may be further on, where that could not be stored.
    var keptLocalStart: Int64
    /// The same for `Log.deletedOffset`.
    var keptDeletedOffset: Int64
    /// Whether a follower is storing the log start offset of its leader.
    var isStoringLeaderStart = false
    /// Deletions whose files are to be renamed, one after the other; the first is under way.
    private(set) var deletions: [SegmentDeletion] = []
    /// A retention check that had to wait for the end of a sync, a compaction or a truncation.
    private(set) var postponedCheck: RetentionScope?

    /// A retention check that may have left segments for an upload, and is repeated when that has ended.
    var checkAfterUpload: RetentionScope?
    var verification = TierVerification.State.idle

    init(of log: Log) {
        keptLocalStart = log.localStartOffset
        keptDeletedOffset = log.deletedOffset
    }

    /// - Returns: whether no other deletion is under way.
    mutating func add(_ deletion: SegmentDeletion) -> Bool {
        deletions.append(deletion)
        return deletions.count == 1
    }

    /// The first deletion is done; the files have other names now, or not.
    mutating func endFirst(isRenamed: Bool) {
        let deletion = deletions.removeFirst()
        if isRenamed { keptLocalStart = max(keptLocalStart, deletion.segments.last?.nextOffset ?? 0) }
    }

    mutating func postpone(_ scope: RetentionScope) { postponedCheck = max(postponedCheck ?? scope, scope) }

    mutating func takePostponedCheck() -> RetentionScope? { postponedCheck.take() }
}
