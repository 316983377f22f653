import MartletBytes

/// Identifies the records below a share group's position by their leader epochs (KIP-320). With it a later leader can tell whether
/// its log still has those records, or has given their offsets to others.
public typealias ShareLogHistory = SharePartitionValue.LogHistory

extension ShareLogHistory {
    /// A history without the records' epochs. It says only that the log reached `endOffset` in `leaderEpoch`, which may be unknown.
    public init(endOffset: Int64, leaderEpoch: LeaderEpoch) {
        self.init()
        self.endOffset = endOffset
        self.leaderEpoch = leaderEpoch.rawValue
    }
}

extension SharePartitionValue {
    /// A state without deliveries, whose first record is at `offset`.
    public init(startingAt offset: Int64, logHistory: ShareLogHistory? = nil) {
        self.init()
        startOffset = offset
        nextOffset = offset
        self.logHistory = logHistory
    }

    /// Whether records wait for their time or for their key. Only then does the state have a `lagStartOffset`.
    public var hasDeferredRecords: Bool { lagStartOffset >= 0 }

    /// The offsets that the group has finished from each of its last origins on, the oldest first. None is empty.
    public var passes: [SharePass] {
        guard let origin, origin.offset < startOffset else { return earlierPasses }
        // Deferred records that the log has deleted are counted only when a scan has missed them.
        let present = SharePass(
            originTimestamp: origin.timestamp, startOffset: origin.offset, endOffset: startOffset,
            mayHaveGaps: deletedCount > 0 || rewoundCount > 0 || hasDeferredRecords)
        return earlierPasses + [present]
    }

    /// The stored history. Earlier builds stored none, but a state that a leader has claimed names that leader's epoch.
    public var effectiveLogHistory: ShareLogHistory {
        if let logHistory { return logHistory }
        return ShareLogHistory(endOffset: nextOffset, leaderEpoch: claim == .zero ? .unknown : LeaderEpoch(leaderEpoch))
    }
}
