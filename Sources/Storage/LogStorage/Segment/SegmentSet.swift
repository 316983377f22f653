import MartletFiles

/// The segments of one log, oldest first; the last is the active one. There is always one.
///
/// A value: a copy of it, or a `subset`, serves queries on the blocking pool while the log changes its own.
struct SegmentSet: Sendable {
    private static let mostOpenSealedSegments = 4

    let location: LogLocation
    var segments: [Segment]
    var hints = PositionHints()
    /// The base offsets of the sealed segments that reads may have opened, in the order of their opening.
    var openSealedSegments: [Int64] = []
    /// In a `subset` that lacks later segments, the base offset of the first of those.
    var firstOmittedOffset: Int64?

    var active: Segment {
        @inline(__always) get { segments[segments.count - 1] }
        _modify { yield &segments[segments.count - 1] }
    }

    /// The index of the segment that holds `offset`, or of the first one for offsets before it.
    func index(containing offset: Int64) -> Int {
        var low = 0
        var high = segments.count
        while high - low > 1 {
            let middle = (low + high) / 2
            if segments[middle].baseOffset <= offset { low = middle } else { high = middle }
        }
        return low
    }

    func index(of baseOffset: Int64) -> Int? {
        let index = index(containing: baseOffset)
        return segments[index].baseOffset == baseOffset ? index : nil
    }

    /// The segment with `offset` and the next one, which has the first batch if a gap reaches to the end of the former.
    /// It is only for `read`, which notices when it needs more.
    ///
    /// A job copies its segments, and `absorb` merges them again. If each read did that with all of them, the time to
    /// read a whole log would grow with the square of their number.
    func subset(forReadAt offset: Int64) -> SegmentSet {
        let included = segments[index(containing: offset)...].prefix(2)
        let firstOmitted = segments[included.endIndex...].first
        return SegmentSet(
            location: location, segments: Array(included), hints: hints, firstOmittedOffset: firstOmitted?.baseOffset)
    }

    /// To be called before a segment is read. It closes the files of an earlier one, because one query can go through more
    /// segments than the process may have open files.
    mutating func willRead(_ index: Int) {
        guard segments[index].isSealed, !openSealedSegments.contains(segments[index].baseOffset) else { return }
        openSealedSegments.append(segments[index].baseOffset)
        guard openSealedSegments.count > Self.mostOpenSealedSegments else { return }
        let oldest = openSealedSegments.removeFirst()
        // A segment with unsynced writes is closed after its sync.
        if let closing = self.index(of: oldest), !segments[closing].isDirty { segments[closing].closeFiles() }
    }

    /// Closes the files of a job's copy. One that includes the log's buffer stays, since it could not be opened again.
    mutating func closeFiles() {
        for index in segments.indices where segments[index].openFiles > 0 && !(segments[index].log is PatchedFile) {
            segments[index].closeFiles()
        }
    }

    /// Bytes of all segments.
    var size: Int64 { segments.totalSize }

    /// Merges what a copy has found out (compared blocks, damage, rebuilt indexes) about the segments that still exist.
    mutating func absorb(_ other: SegmentSet) {
        for learnt in other.segments {
            guard let index = index(of: learnt.baseOffset) else { continue }
            segments[index].verified.formUnion(learnt.verified)
            segments[index].firstTimestamp = segments[index].firstTimestamp ?? learnt.firstTimestamp
            if let offset = learnt.firstOffsetWithoutTimestamp { segments[index].firstOffsetWithoutTimestamp = offset }
            segments[index].verifiedTimestampsEnd = max(
                segments[index].verifiedTimestampsEnd, learnt.verifiedTimestampsEnd)
            for range in learnt.damage where !segments[index].damage.contains(range) {
                segments[index].damage.append(range)
            }
            segments[index].damage.sort { $0.positions.lowerBound < $1.positions.lowerBound }
            if learnt.isSealed, segments[index].isSealed, !segments[index].needsSealing {
                segments[index].offsetIndex = learnt.offsetIndex
                segments[index].timeIndex = learnt.timeIndex
                segments[index].maxTimestamp = learnt.maxTimestamp
                segments[index].maxTimestampOffset = learnt.maxTimestampOffset
                segments[index].isNewestTimeConfirmed = learnt.isNewestTimeConfirmed
            }
        }
    }
}

extension [Segment] {
    /// In bytes.
    var totalSize: Int64 { reduce(0) { $0 + $1.size } }
}
