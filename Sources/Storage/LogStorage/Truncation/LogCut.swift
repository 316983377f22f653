import MartletFiles
import MartletRecords

/// The place between two batches at which a log is cut.
public struct LogCut: Sendable, Equatable {
    /// The end of the log after the cut. It is lower than the requested offset if that lies inside a batch, since batches
    /// stay whole. It is also lower if a gap or a damaged range precedes that offset.
    public let end: Int64
    /// The base offset of the segment that will be the last one.
    let segment: Int64
    /// The bytes of that segment that stay.
    let position: Int64
}

extension SegmentSet {
    mutating func cut(before offset: Int64, _ mode: ReadMode) throws(ReadFailure) -> LogCut {
        guard offset > segments[0].baseOffset else {
            return LogCut(end: offset, segment: segments[0].baseOffset, position: 0)
        }
        let index = index(containing: offset - 1)
        let location = location
        let found = try segments[index].repairingAsNeeded(location, mode) { (segment) throws(ReadFailure) in
            try segment.end(before: offset, location, mode)
        }
        return LogCut(end: found.nextOffset, segment: segments[index].baseOffset, position: found.position)
    }
}

extension Segment {
    /// Where the last batch ends that lies wholly before `offset`, and the offset that follows it.
    fileprivate mutating func end(
        before offset: Int64, _ location: LogLocation, _ mode: ReadMode
    ) throws(ReadFailure) -> (position: Int64, nextOffset: Int64) {
        var start = try start(location, mode) { entry, base in base + Int64(entry.relativeOffset) < offset }
        if damage.contains(where: { $0.positions.contains(start.position) }) {
            start = Start(position: 0, expectedOffset: baseOffset)
        }
        var walker = BatchWalker(
            try openLog(location), mode, from: start.position, to: writtenSize, expectedOffset: start.expectedOffset,
            offsetLimit: offsetLimit, skipping: damage)
        var end = (position: start.position, nextOffset: start.expectedOffset)
        while let header = try walker.next(), header.lastOffset < offset {
            end = (walker.position, walker.expectedOffset)
        }
        return end
    }
}
