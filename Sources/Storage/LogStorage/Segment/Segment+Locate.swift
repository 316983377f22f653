import MartletBugInjection
import MartletRecords

/// Finding batches by offset and by position, through the offset index and the headers behind its entries.
extension Segment {
    /// A place at which a walk can begin, and the lowest offset that is to be found there.
    struct Start {
        var position: Int64
        var expectedOffset: Int64
        /// The header of the batch at `position`, if it was read already.
        var header: RecordBatchHeader?
    }

    /// The first batch that ends at or after `offset`; nil if the written part has none.
    mutating func locate(
        _ offset: Int64, _ location: LogLocation, _ mode: ReadMode
    ) throws(ReadFailure) -> (position: Int64, header: RecordBatchHeader)? {
        try search(offset, location, mode).found
    }

    /// What `locate` finds, and the position of the batch in front of it; nil if that one was not read.
    mutating func search(
        _ offset: Int64, _ location: LogLocation, _ mode: ReadMode
    ) throws(ReadFailure) -> (found: (position: Int64, header: RecordBatchHeader)?, before: Int64?) {
        let file = try openLog(location)
        let start = try start(location, mode) { entry, base in base + Int64(entry.relativeOffset) <= offset }
        if let header = start.header, header.lastOffset >= offset { return ((start.position, header), nil) }
        var walker = BatchWalker(
            file, mode, from: start.position, to: writtenSize, expectedOffset: start.expectedOffset,
            offsetLimit: offsetLimit, skipping: damage)
        var before: Int64?
        while let header = try walker.next() {
            if header.lastOffset >= offset { return ((walker.batchPosition, header), before) }
            before = walker.batchPosition
        }
        if isEndMissing(behind: walker.expectedOffset) { throw try walker.misfit() }
        return (nil, before)
    }

    /// Whether batches are missing at the end of a sealed segment: the last one does not reach the base offset of the
    /// next segment, and this damage is not recorded yet.
    private func isEndMissing(behind offset: Int64) -> Bool {
        isSealed && writtenSize == size && offset < nextOffset && damage.last?.offsets.upperBound != nextOffset
    }

    /// The last batch boundary at or before `limit`, and the offset that follows it. `start` must be a batch boundary
    /// behind which no offset is lower than `expectedOffset`. If the first batch reaches past `limit`, its end is
    /// returned as well.
    mutating func boundary(
        atOrBefore limit: Int64, from start: Int64, expectedOffset: Int64, _ location: LogLocation, _ mode: ReadMode
    ) throws(ReadFailure) -> (position: Int64, nextOffset: Int64, firstBatchEnd: Int64?) {
        let file = try openLog(location)
        let nearest = try self.start(location, mode) { entry, _ in Int64(entry.position) <= limit }
        let from = max(nearest.position, start)
        var walker = BatchWalker(
            file, mode, from: from, to: writtenSize,
            expectedOffset: from == start ? expectedOffset : nearest.expectedOffset, offsetLimit: offsetLimit,
            skipping: damage)
        var boundary = from
        var nextOffset = walker.expectedOffset
        while try walker.next() != nil {
            if walker.position > limit {
                if walker.batchPosition == start { return (start, walker.expectedOffset, walker.position) }
                return (boundary, nextOffset, nil)
            }
            boundary = walker.position
            nextOffset = walker.expectedOffset
        }
        return (boundary, nextOffset, nil)
    }

    /// The batch of the last index entry that satisfies `isBelow`, or the first batch of the segment. Throws `badIndex`
    /// unless the batch at the entry's position ends with the entry's offset.
    mutating func start(
        _ location: LogLocation, _ mode: ReadMode, where isBelow: (OffsetIndexEntry, _ base: Int64) -> Bool
    ) throws(ReadFailure) -> Start {
        let base = baseOffset
        let origin = Start(position: 0, expectedOffset: base)
        let index = offsetIndex
        let found = try index.floor({ () throws(ReadFailure) in try openOffsetIndex(location) }, mode) {
            isBelow($0, base)
        }
        guard let entry = found?.entry else { return origin }
        guard Int64(entry.position) < writtenSize else {
            // The entry belongs to a batch that is staged and not written yet; that is no damage.
            guard Int64(entry.position) < size else { throw .badIndex }
            let written = writtenSize
            return try start(location, mode) { candidate, base in
                isBelow(candidate, base) && Int64(candidate.position) < written
            }
        }
        if damage.contains(where: { $0.positions.contains(Int64(entry.position)) }) {
            return Start(position: Int64(entry.position), expectedOffset: base)
        }
        var walker = BatchWalker(
            try openLog(location), mode, from: Int64(entry.position), to: writtenSize, expectedOffset: base,
            offsetLimit: offsetLimit)
        let header: RecordBatchHeader?
        do {
            header = try walker.next()
        } catch .damaged {
            throw .badIndex
        }
        guard let header else { throw .badIndex }
        let isConfirmed = header.lastOffset == base + Int64(entry.relativeOffset)
        guard isConfirmed || PlantedBug.indexTrustedUnchecked.isOn else { throw .badIndex }
        return Start(position: Int64(entry.position), expectedOffset: header.baseOffset, header: header)
    }
}
