import MartletBytes
import MartletRecords

/// What a consumer knows of the log that its offsets in one partition belong to. It does no I/O.
///
/// The consumer updates it. Those who store a position keep a reference, because they need it after the partition is unassigned.
final class ReadHistory {
    private struct Epoch {
        let leaderEpoch: Int32
        let firstOffset: Int64
    }

    private static let maximumEpochs = 64

    /// Zero while it is unknown, and with brokers that have no topic ids.
    var topicID = UUID.zero
    /// The epochs of the batches that were read without a seek between them, oldest first.
    private var epochs: [Epoch] = []
    private var startOffset: Int64 = -1
    private var epochBeforeStart: Int32 = -1
    private var lastBatch: RecordBatchHeader?

    /// Forgets the batches that were read.
    ///
    /// - Parameter leaderEpoch: no record before `offset` has a later one; -1 if that is unknown.
    func restart(at offset: Int64 = -1, leaderEpoch: Int32 = -1) {
        epochs = []
        startOffset = offset
        epochBeforeStart = leaderEpoch
        lastBatch = nil
    }

    /// Prepares for reading from `position`. The batches that were read are kept if the position was made from them.
    func seek(to position: LogPosition) {
        if !position.topicID.isZero, position.topicID != topicID {
            topicID = position.topicID
            restart()
        }
        guard position.leaderEpoch >= 0 else { return }
        let adjacentEpochs = [leaderEpoch(before: position.offset), leaderEpoch(before: position.offset &+ 1)]
        if covers(position.offset), adjacentEpochs.contains(position.leaderEpoch) { return }
        restart(at: position.offset, leaderEpoch: position.leaderEpoch)
    }

    /// Adds a batch that is read from `position` on.
    func append(_ batch: RecordBatchHeader, readFrom position: Int64) {
        if !covers(position) { restart(at: position) }
        // The start may have got the leader's present epoch, which is too late for a commit: see `LeaderEpochSearch`.
        if position == startOffset { epochBeforeStart = min(epochBeforeStart, batch.partitionLeaderEpoch) }
        while let last = epochs.last, last.firstOffset >= position { epochs.removeLast() }
        if epochs.last?.leaderEpoch != batch.partitionLeaderEpoch {
            epochs.append(Epoch(leaderEpoch: batch.partitionLeaderEpoch, firstOffset: position))
        }
        if epochs.count > Self.maximumEpochs {
            epochBeforeStart = epochs.removeFirst().leaderEpoch
            startOffset = epochs[0].firstOffset
        }
        lastBatch = batch
    }

    /// The leader epoch of the record before `offset`, or a later epoch whose leader had that record; -1 if it is unknown.
    func leaderEpoch(before offset: Int64) -> Int32 {
        guard offset > 0, covers(offset) else { return -1 }
        return epochs.last { $0.firstOffset < offset }?.leaderEpoch ?? epochBeforeStart
    }

    func position(at offset: Int64) -> LogPosition {
        LogPosition(topicID: topicID, offset: offset, leaderEpoch: leaderEpoch(before: offset))
    }

    /// The first offset that was read in an epoch after `leaderEpoch`; nil if there is none.
    func firstOffset(after leaderEpoch: Int32) -> Int64? {
        epochs.first { $0.leaderEpoch > leaderEpoch }?.firstOffset
    }

    /// The header of the batch with the record before `offset`, if that batch was read last. Messages of the old formats have
    /// no epoch, and no batches that stay the same between fetches.
    func batch(before offset: Int64) -> RecordBatchHeader? {
        guard let lastBatch, lastBatch.partitionLeaderEpoch >= 0 else { return nil }
        return lastBatch.baseOffset < offset && offset <= lastBatch.nextOffset ? lastBatch : nil
    }

    private func covers(_ offset: Int64) -> Bool {
        offset >= startOffset && offset <= lastBatch?.nextOffset ?? startOffset
    }
}

extension RecordBatchHeader {
    /// Whether this can be the batch `earlier`. Compaction removes records from a batch, but keeps its first and last offset.
    func mayBe(_ earlier: RecordBatchHeader) -> Bool {
        guard baseOffset == earlier.baseOffset, lastOffset == earlier.lastOffset else { return false }
        return recordCount != earlier.recordCount || maxTimestamp == earlier.maxTimestamp
    }
}
