import MartletBytes

/// What an election compares.
extension Log {
    /// The damaged offsets at the end of the log; empty if the last record is not known to be damaged.
    public var damagedEnd: Range<Int64> {
        var start = logEndOffset
        for range in corruptOffsets.reversed() where range.upperBound >= start { start = min(start, range.lowerBound) }
        return start..<logEndOffset
    }

    /// The offset after the last record that can be read, and is as durable as the topic demands.
    public var intactEndOffset: Int64 { max(min(damagedEnd.lowerBound, acknowledgeableOffset), localStartOffset) }

    /// The newest `limit` leader epochs that have records before `end`, in rising order.
    public func leaderEpochStarts(before end: Int64, limit: Int) -> [(epoch: LeaderEpoch, startOffset: Int64)] {
        epochs.entries.prefix { $0.startOffset < end }.suffix(limit).map { ($0.epoch, $0.startOffset) }
    }
}
