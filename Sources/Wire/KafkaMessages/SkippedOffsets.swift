/// The offsets of a partition that restores have left empty. Every count of records between two offsets leaves them out.
///
/// The counts are upper bounds: they include the markers between records, and the offsets whose records compaction has removed.
public struct SkippedOffsets: Sendable, Equatable {
    /// In ascending order, without overlaps and without negative offsets.
    package let ranges: [Range<Int64>]

    /// Those of a partition that was never restored.
    public init() { ranges = [] }

    /// - Parameter ranges: in ascending order, as the metadata has them.
    package init(_ ranges: [Range<Int64>]) { self.ranges = ranges }

    /// Reads `bounds`. Pairs that are out of order are left out.
    package init(bounds: [Int64]) {
        var ranges: [Range<Int64>] = []
        for index in stride(from: 1, to: bounds.count, by: 2) {
            let start = bounds[index - 1]
            if start >= ranges.last?.upperBound ?? 0, start < bounds[index] { ranges.append(start..<bounds[index]) }
        }
        self.ranges = ranges
    }

    /// The start and the end of each range, as DescribeUsage has them.
    package var bounds: [Int64] { ranges.flatMap { [$0.lowerBound, $0.upperBound] } }

    /// These offsets together with others that are known to have no record.
    package func adding(_ others: [Range<Int64>]) -> SkippedOffsets {
        guard !others.isEmpty else { return self }
        return SkippedOffsets(Array(RangeSet(ranges + others).ranges))
    }

    /// How many of the offsets from `start` to before `end` were skipped.
    package func skippedCount(from start: Int64, to end: Int64) -> Int64 {
        guard start < end else { return 0 }
        return ranges.reduce(0) { sum, range in
            let part = range.clamped(to: start..<end)
            return sum + (part.upperBound - part.lowerBound)
        }
    }

    /// The number of records from `start` to before `end`; 0 if `start` is not below `end`.
    package func recordCount(from start: Int64, to end: Int64) -> Int64 {
        let first = max(start, 0)
        return first < end ? end - first - skippedCount(from: first, to: end) : 0
    }

    /// The number of records at these offsets.
    package func recordCount(in offsets: Range<Int64>) -> Int64 {
        recordCount(from: offsets.lowerBound, to: offsets.upperBound)
    }

    /// The offset from which on there are `count` records before `end`; 0 if there are fewer.
    package func offset(ofLast count: Int64, before end: Int64) -> Int64 {
        var position = max(end, 0)
        var remaining = max(count, 0)
        for range in ranges.reversed() where range.lowerBound < position {
            let behind = max(position - range.upperBound, 0)
            guard behind < remaining else { break }
            remaining -= behind
            position = range.lowerBound
        }
        return max(position - remaining, 0)
    }
}
