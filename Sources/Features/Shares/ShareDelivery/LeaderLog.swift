import MartletBugInjection
import MartletBytes
import MartletKafkaMessages

/// The offsets and leader epochs of a partition's log, as its leader has them now.
public protocol LeaderLog {
    /// The epoch in which this replica leads.
    var leaderEpoch: LeaderEpoch { get }
    /// From the log start offset to the log end offset.
    var offsets: Range<Int64> { get }
    var highWatermark: Int64 { get }
    /// The epoch in which the record at `offset` was written; nil below the log's start.
    func epoch(at offset: Int64) -> LeaderEpoch?
    /// As OffsetForLeaderEpoch: the largest epoch not above `epoch`, and where it ended. An epoch that is older than
    /// all records ended at the log's start. The result is nil for an epoch that is unknown, or newer than all records.
    func end(of epoch: LeaderEpoch) -> (epoch: LeaderEpoch, endOffset: Int64)?
}

extension ShareLogHistory {
    /// Each write of a state has the history, so it is short. A log that has lost more epochs than these is delivered
    /// from its start.
    public static let maximumEpochs = 8

    /// Describes the records that `log` has below `position`.
    public init(of log: some LeaderLog, below position: Int64) {
        // A reset may name an offset that the log has yet to reach. That must not look like a loss of records later.
        var end = position <= log.offsets.upperBound ? position : log.highWatermark
        self.init(endOffset: end, leaderEpoch: log.leaderEpoch)
        while epochs.count < Self.maximumEpochs, end > log.offsets.lowerBound, let epoch = log.epoch(at: end - 1) {
            epochs.append(SharePartitionValue.EpochEnd(epoch: epoch.rawValue, endOffset: end))
            guard let previous = log.end(of: LeaderEpoch(epoch.rawValue - 1)) else { break }
            end = previous.endOffset
        }
    }

    /// The first offset at which `log` may have, or get, another record than the log of this history had.
    ///
    /// - Returns: nil if the two agree below `endOffset`, apart from records that were deleted from the start.
    public func divergingOffset(in log: some LeaderLog) -> Int64? {
        if PlantedBug.sharePositionOutlivesLog.isOn { return nil }
        // A deposed leader lacks the records of its successor, but they are not lost.
        guard log.leaderEpoch.rawValue >= leaderEpoch else { return nil }
        let offset = max(endOfCommonRecords(in: log), log.offsets.lowerBound)
        return offset < endOffset ? offset : nil
    }

    /// Two logs that have records of one epoch are equal up to the lower of its two ends. The last epoch alone would
    /// not do:
    ///
    /// 1. A writes offsets 0 to 14 in epoch 1, of which B copies 0 to 9.
    /// 2. B is elected uncleanly, and writes 10 to 19 in epoch 2. The group finishes 0 to 19.
    /// 3. A is elected uncleanly. Asked for the end of epoch 2 it says 15, but the group has never seen A's 10 to 14.
    private func endOfCommonRecords(in log: some LeaderLog) -> Int64 {
        guard !epochs.isEmpty else {
            return log.end(of: LeaderEpoch(leaderEpoch))?.endOffset ?? log.offsets.upperBound
        }
        for entry in epochs {
            guard let found = log.end(of: LeaderEpoch(entry.epoch)), found.epoch.rawValue == entry.epoch else {
                continue
            }
            return min(found.endOffset, entry.endOffset)
        }
        return log.offsets.lowerBound
    }
}
