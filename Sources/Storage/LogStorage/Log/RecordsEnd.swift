import MartletRecords

/// Follows where the last committed record of a log ends. Only markers, aborted records and open transactions lie behind it.
///
/// It is not stored. A log that was opened or truncated begins with its end as a bound, which `Log.beginRecordsEndSearch` lowers.
struct RecordsEnd {
    enum Certainty {
        case exact
        /// The last record may end earlier.
        case upperBound
        case searching
    }

    /// A share group has to pass a run before so many later ones displace it.
    private static let maximumEmptyRuns = 32

    private(set) var offset: Int64
    var certainty = Certainty.upperBound
    /// The newest runs of offsets without a committed record, in ascending order. They outlast the deletion of their batches.
    private(set) var emptyRuns: [Range<Int64>] = []
    /// The last batch with records, whatever becomes of its transaction.
    private var lastBatch: (end: Int64, producerID: Int64)

    init(logEndOffset: Int64) {
        offset = logEndOffset
        lastBatch = (logEndOffset, -1)
    }

    /// Takes the log's next batch.
    ///
    /// - Parameter hasOpenTransactions: before this batch.
    @inline(__always)
    mutating func add(_ header: RecordBatchHeader, marker: EndTransactionMarker?, hasOpenTransactions: Bool) {
        guard !header.attributes.isControl else {
            if marker?.outcome != .abort { commit(by: header) }
            return
        }
        guard header.recordCount > 0 else { return }
        if offset < header.baseOffset, !hasOpenTransactions { addEmptyRun(offset..<header.baseOffset) }
        lastBatch = (header.nextOffset, header.producerId)
        guard !header.attributes.isTransactional || !header.hasProducerId else { return }
        offset = header.nextOffset
        certainty = .exact
    }

    /// Takes the result of a search.
    mutating func lower(to end: Int64) {
        offset = min(offset, end)
        certainty = .exact
    }

    private mutating func commit(by marker: RecordBatchHeader) {
        guard offset < lastBatch.end else { return }
        offset = lastBatch.end
        let isOwnBatch = lastBatch.end == marker.baseOffset && lastBatch.producerID == marker.producerId
        certainty = isOwnBatch ? .exact : .upperBound
    }

    @inline(never)
    private mutating func addEmptyRun(_ run: Range<Int64>) {
        var start = run.lowerBound
        while let last = emptyRuns.last, last.upperBound >= start {
            start = min(start, last.lowerBound)
            emptyRuns.removeLast()
        }
        if emptyRuns.count == Self.maximumEmptyRuns { emptyRuns.removeFirst() }
        emptyRuns.append(start..<run.upperBound)
    }
}
