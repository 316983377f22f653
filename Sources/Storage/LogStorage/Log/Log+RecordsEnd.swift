import MartletRecords

/// What a search for the end of a log's records has found, for `Log.endRecordsEndSearch`.
public struct FoundRecordsEnd: Sendable {
    fileprivate let bound: Int64
    fileprivate let offset: Int64
}

extension Log {
    /// The offset up to which a lag counts: a reader at or behind it has nothing left to read.
    ///
    /// That is the end of the last committed record, and 0 if the log has none. While a transaction is open it is the high watermark.
    /// It may be too high while `needsRecordsEndSearch`.
    public func recordsEnd(highWatermark: Int64) -> Int64 {
        guard stableEnd(highWatermark: highWatermark) == highWatermark else { return highWatermark }
        let end = min(lastRecord.offset, highWatermark)
        return end > logStartOffset ? end : 0
    }

    /// The newest runs of offsets that are known to have no committed record, in ascending order. They may be deleted by now.
    public func emptyOffsets(highWatermark: Int64) -> [Range<Int64>] {
        guard !lastRecord.emptyRuns.isEmpty || lastRecord.offset < highWatermark else { return [] }
        let end = stableEnd(highWatermark: highWatermark)
        let closed = lastRecord.emptyRuns.map { $0.clamped(to: 0..<min(end, lastRecord.offset)) }
        let last = min(lastRecord.offset, end)..<end
        return (closed + [last]).filter { !$0.isEmpty }
    }

    /// Whether a search can make `recordsEnd` exact now. It could not tell the records of an open transaction from committed ones.
    public func needsRecordsEndSearch(highWatermark: Int64) -> Bool {
        guard lastRecord.certainty == .upperBound, lastRecord.offset > localStartOffset else { return false }
        return lastRecord.offset <= stableEnd(highWatermark: highWatermark)
    }

    /// Reads backwards to the last committed record. `endRecordsEndSearch` has to follow.
    public func beginRecordsEndSearch() -> LogQueryResult<FoundRecordsEnd> {
        lastRecord.certainty = .searching
        let bound = lastRecord.offset
        return beginQuery { (segments, mode) throws(ReadFailure) in
            do throws(ReadFailure) {
                return FoundRecordsEnd(bound: bound, offset: try segments.endOfLastRecord(below: bound, mode))
            } catch {
                switch error {
                case .damaged, .badIndex: return FoundRecordsEnd(bound: bound, offset: bound)
                default: throw error
                }
            }
        }
    }

    /// - Parameter found: nil if the search has failed.
    public func endRecordsEndSearch(_ found: FoundRecordsEnd?) {
        guard lastRecord.certainty == .searching else { return }
        if let found, found.bound == lastRecord.offset {
            lastRecord.lower(to: found.offset)
        } else {
            lastRecord.certainty = .upperBound
        }
    }

    /// Unlike the last stable offset, it stays at an open transaction whose first records are deleted.
    private func stableEnd(highWatermark: Int64) -> Int64 { min(producers.firstUnstableOffset ?? .max, highWatermark) }
}

extension SegmentSet {
    /// A shard goes back by so many entries of the index, and leaves a longer search to the pool.
    private static let mostCachedSteps = 8

    /// Damaged and missing batches count as records. Without any record, it returns where the disk begins.
    fileprivate mutating func endOfLastRecord(below bound: Int64, _ mode: ReadMode) throws(ReadFailure) -> Int64 {
        var stepCount = 0
        for index in (0...self.index(containing: bound - 1)).reversed() {
            let end = min(bound, segments[index].nextOffset)
            guard segments[index].damage.isEmpty else { return end }
            willRead(index)
            var limit = segments[index].writtenSize
            while limit > 0 {
                stepCount += 1
                if mode == .cached, stepCount > Self.mostCachedSteps { throw .needsDisk }
                let step = try walkBack(in: index, from: limit, below: bound, mode)
                if limit == segments[index].writtenSize, step.walkedEnd < end { return end }
                if let found = step.recordsEnd { return found }
                limit = step.position
            }
        }
        return min(bound, segments[0].baseOffset)
    }

    /// Walks over a segment's batches from the last entry of the index before the position `limit` up to there.
    private mutating func walkBack(in index: Int, from limit: Int64, below bound: Int64, _ mode: ReadMode)
        throws(ReadFailure) -> (position: Int64, walkedEnd: Int64, recordsEnd: Int64?)
    {
        let location = location
        let start = try segments[index].start(location, mode) { entry, base in
            Int64(entry.position) < limit && base + Int64(entry.relativeOffset) < bound
        }
        let file = try segments[index].openLog(location)
        var walker = BatchWalker(
            file, mode, from: start.position, to: limit, expectedOffset: start.expectedOffset,
            offsetLimit: segments[index].offsetLimit)
        var recordsEnd: Int64?
        while let header = try walker.next(), header.baseOffset < bound {
            if hasCommittedRecords(header) {
                recordsEnd = header.nextOffset
            } else if try !walker.isChecksumValid(header) {
                throw walker.damaged
            }
        }
        return (start.position, walker.expectedOffset, recordsEnd)
    }

    private func hasCommittedRecords(_ header: RecordBatchHeader) -> Bool {
        guard header.recordCount > 0, !header.attributes.isControl else { return false }
        guard header.attributes.isTransactional else { return true }
        let aborted = abortedTransactions(from: header.baseOffset, to: header.nextOffset)
        return !aborted.contains { $0.producerID == header.producerId }
    }
}
