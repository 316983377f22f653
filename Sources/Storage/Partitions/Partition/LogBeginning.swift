import MartletLogStorage

/// The deleted prefix of a log, and how much of it a restart would still find.
struct LogBeginning {
    /// The first segments of deletions whose files still have their names: a restart would find them.
    private var deletedSegments: [Int64] = []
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

    /// The first segment that a restart would find besides those of the log; nil if there is none.
    var firstDeletedSegment: Int64? { deletedSegments.min() }

    /// Until the files have other names, the checkpoint alone records where the log starts.
    ///
    /// - Returns: whether no other deletion is under way.
    mutating func add(_ deletion: SegmentDeletion) -> Bool {
        deletedSegments.append(deletion.firstOffset)
        deletions.append(deletion)
        return deletions.count == 1
    }

    /// The first deletion is done; the files have other names now, or not.
    mutating func endFirst(isRenamed: Bool) {
        let deletion = deletions.removeFirst()
        guard isRenamed else { return }
        deletedSegments.removeAll { $0 == deletion.firstOffset }
        if firstDeletedSegment ?? .max > deletion.firstOffset {
            keptLocalStart = max(keptLocalStart, deletion.segments.last?.nextOffset ?? 0)
        }
    }

    mutating func postpone(_ scope: RetentionScope) { if postponedCheck != .all { postponedCheck = scope } }

    mutating func takePostponedCheck() -> RetentionScope? { postponedCheck.take() }
}

extension SegmentDeletion {
    fileprivate var firstOffset: Int64 { segments.first?.baseOffset ?? 0 }
}
