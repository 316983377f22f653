import MartletRecords

/// One compaction of the sealed segments of a log, with its own copy of what is known about them. Made by
/// `Log.beginCompaction`, run on a thread that may wait for the disk; `Log.endCompaction` must follow.
///
/// 1. The keys in the dirty segments, which no compaction has read yet, go into a table with their newest offsets.
/// 2. From the log's beginning up to the end of what the table covers, each record is dropped if its key has a newer
///    one. This goes group by group, and each group of segments becomes one segment.
public struct Compaction: Sendable {
    /// The segments that may be touched, oldest first.
    let segments: [Segment]
    let firstDirtyOffset: Int64
    let abortedTransactions: [AbortedTransaction]
    let lastBatches: LastBatches
    /// The offsets at which a leader epoch follows another one. The batches there stay, if only as headers: a follower
    /// learns from them where an epoch ends, and as a leader tells returning replicas where to truncate (KIP-101).
    let epochStarts: Set<Int64>
    let configuration: LogConfiguration
    let location: LogLocation

    /// The end of the last segment.
    var upTo: Int64 { segments.last?.nextOffset ?? firstDirtyOffset }
}

/// The newest batch of each producer, which has its epoch and its last sequence number.
struct LastBatches: Sendable {
    struct Entry: Sendable {
        /// nil for a producer that has only a marker.
        var lastOffset: Int64?
        var epoch: Int16
    }

    var entries: [Int64: Entry] = [:]

    /// Whether the batch must be kept, at least as a header, so that its producer is still known after the log is
    /// recovered.
    func contains(_ header: RecordBatchHeader) -> Bool {
        guard header.hasProducerId, let entry = entries[header.producerId] else { return false }
        guard let lastOffset = entry.lastOffset else {
            return header.attributes.isControl && header.producerEpoch == entry.epoch
        }
        return header.lastOffset == lastOffset
    }
}
