import MartletLogStorage

/// Divides a log into slices of about equal size, which may be read in any order, and knows which are left.
package struct SlicePlan {
    /// The last one is next.
    private var unread: [LogSlice]
    /// The first offsets of the slices that are being read.
    private var begun: [Int64] = []
    private let sliceBytes: Int64

    /// - Parameters:
    ///   - segments: one slice for each segment, in order.
    ///   - ranges: the offsets to read, in order.
    package init(segments: [LogSlice], within ranges: [Range<Int64>], sliceBytes: Int64) {
        self.sliceBytes = sliceBytes
        unread = ranges.flatMap { range in segments.compactMap { $0.part(in: range) } }.reversed()
    }

    /// Everything before this offset has been read; nil if nothing is left.
    package var firstUnreadOffset: Int64? { (begun + unread.map(\.offsets.lowerBound)).min() }

    package var isFinished: Bool { begun.isEmpty && unread.isEmpty }

    /// The next slice, for which `finish` must follow. Its size assumes that the records of a segment are equally large.
    package mutating func begin() -> LogSlice? {
        guard let whole = unread.popLast() else { return nil }
        let sliceCount = max((whole.bytes + sliceBytes - 1) / sliceBytes, 1)
        let start = whole.offsets.lowerBound
        let end = start + max(Int64(whole.offsets.count) / sliceCount, 1)
        if let rest = whole.part(in: end..<Int64.max) { unread.append(rest) }
        begun.append(start)
        return whole.part(in: start..<end)
    }

    /// - Parameter endOffset: where the read has stopped. The rest of the slice is next.
    package mutating func finish(_ slice: LogSlice, at endOffset: Int64) {
        begun.removeAll { $0 == slice.offsets.lowerBound }
        guard endOffset < slice.offsets.upperBound else { return }
        unread.append(LogSlice(offsets: endOffset..<slice.offsets.upperBound, bytes: sliceBytes))
    }
}

extension LogSlice {
    fileprivate func part(in range: Range<Int64>) -> LogSlice? {
        let part = offsets.clamped(to: range)
        guard !part.isEmpty else { return nil }
        return LogSlice(offsets: part, bytes: Int64(Double(bytes) * Double(part.count) / Double(offsets.count)))
    }
}
