/// Finds the leader epoch of the record at an offset, by a binary search with OffsetForLeaderEpoch. It does no I/O.
///
/// The partition's present epoch would show a truncation too. But librdkafka orders positions by their epochs first:
///
/// 1. Offsets 0 to 99 are written in epoch 0. In epoch 1, a group is reset to offset 10 with that epoch.
/// 2. A member reads up to offset 100, which has epoch 0.
/// 3. That counts as older than the committed position, so the member does not commit it.
package struct LeaderEpochSearch {
    private let offset: Int64
    /// All epochs before this one end at or before the offset.
    private var lowest: Int32 = 0
    private var isOffsetInLog = false
    /// The result, once `nextEpoch` is nil. It is the present epoch for the log's end. It is -1 for an offset beyond the
    /// end, and for a log without epochs.
    package private(set) var leaderEpoch: Int32

    package init(offset: Int64, currentLeaderEpoch: Int32) {
        self.offset = offset
        leaderEpoch = max(currentLeaderEpoch, -1)
    }

    /// The epoch whose end has to be requested; nil when the search has ended.
    package var nextEpoch: Int32? {
        guard leaderEpoch >= 0 else { return nil }
        guard isOffsetInLog else { return leaderEpoch }
        return lowest < leaderEpoch ? lowest + (leaderEpoch - lowest) / 2 : nil
    }

    /// - Parameter endOffset: where `nextEpoch` ends; negative if the leader does not know.
    package mutating func receive(endOffset: Int64) {
        guard let requested = nextEpoch else { return }
        guard endOffset >= 0, isOffsetInLog || endOffset >= offset else {
            leaderEpoch = -1
            return
        }
        isOffsetInLog = true
        if endOffset > offset {
            leaderEpoch = requested
        } else {
            lowest = requested < leaderEpoch ? requested + 1 : leaderEpoch
        }
    }
}
