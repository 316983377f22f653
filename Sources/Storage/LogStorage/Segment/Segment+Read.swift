import MartletFiles
import MartletRecords

/// The limits of one read.
struct ReadRequest: Sendable {
    var offset: Int64
    var maximumBytes: Int
    /// The first offset that must not be read.
    var upTo: Int64
    /// Whether a batch larger than `maximumBytes` is returned when it is the first.
    var atLeastOneBatch: Bool
    /// The leader epochs with which those in the headers are compared, since no checksum covers them.
    var epochs: LeaderEpochCache
}

/// The result of a read from one segment.
enum SegmentRead {
    /// Positions of whole batches, and the lowest offset that may follow them.
    case bytes(Range<Int64>, nextOffset: Int64)
    case damaged(Range<Int64>)
    /// No batch between the offset and the bound: the next segment may have one.
    case none
    /// The first batch is larger than the reader wants.
    case tooLarge
}

extension Segment {
    /// Plans a read of whole batches, of which all checksums have been compared.
    mutating func read(
        _ request: ReadRequest, hints: PositionHints, _ location: LogLocation, _ mode: ReadMode
    ) throws(ReadFailure) -> SegmentRead {
        try repairingAsNeeded(location, mode) { (segment) throws(ReadFailure) in
            try segment.readKnown(request, hints, location, mode)
        }
    }

    private mutating func readKnown(
        _ request: ReadRequest, _ hints: PositionHints, _ location: LogLocation, _ mode: ReadMode
    ) throws(ReadFailure) -> SegmentRead {
        if let range = damage.first(where: { $0.offsets.contains(request.offset) }) { return .damaged(range.offsets) }
        guard let found = try find(request.offset, hints, request.epochs, location, mode) else { return .none }
        let start = found.position
        let limit = try find(request.upTo, hints, request.epochs, location, mode)
        let bound = limit?.position ?? writtenSize
        var first = found.header
        if first == nil, bound - start > Int64(request.maximumBytes) {
            first = try header(of: found, endingBy: bound, location, mode)
        }
        guard bound > start else {
            // The batch claims to end past the bound. That is believed only if its checksum is right.
            try verify(start..<(start + 1), request.epochs, location, mode)
            return .none
        }
        var end = bound
        var nextOffset = min(request.upTo, self.nextOffset, limit?.header?.baseOffset ?? .max)
        if let first, first.totalSize > request.maximumBytes {
            guard request.atLeastOneBatch else { return .tooLarge }
            end = start + Int64(first.totalSize)
            nextOffset = first.nextOffset
        } else if let first, request.maximumBytes - first.totalSize < RecordBatchHeader.size {
            // The rest of the limit is smaller than any batch.
            end = start + Int64(first.totalSize)
            nextOffset = first.nextOffset
        } else if bound - start > Int64(request.maximumBytes) {
            let boundary = try boundary(
                atOrBefore: start + Int64(request.maximumBytes), from: start, expectedOffset: found.expectedOffset,
                location, mode)
            end = boundary.position
            if end <= start {
                guard request.atLeastOneBatch, let first = boundary.firstBatchEnd else { return .tooLarge }
                end = first
            }
            if end < bound { nextOffset = boundary.nextOffset } else { end = bound }
        }
        try verify(start..<end, request.epochs, location, mode)
        // Records that are missing after the last batch have no positions.
        if let range = damage.first(where: { $0.positions.upperBound > start && $0.positions.lowerBound <= end }) {
            if range.positions.lowerBound <= start { return .damaged(range.offsets) }
            end = range.positions.lowerBound
            nextOffset = range.offsets.lowerBound
        }
        return .bytes(start..<end, nextOffset: nextOffset)
    }

    /// The header of the batch that begins at a place, if it is the expected one; nil if a walk has to find out.
    private mutating func header(
        of start: Start, endingBy bound: Int64, _ location: LogLocation, _ mode: ReadMode
    ) throws(ReadFailure) -> RecordBatchHeader? {
        let file = try openLog(location)
        return try withUnsafeTemporaryAllocation(
            byteCount: RecordBatchHeader.size, alignment: 8
        ) { (buffer) throws(ReadFailure) in
            guard try file.read(into: buffer, at: start.position, mode) == buffer.count,
                let header = RecordBatchHeader(plausible: UnsafeRawBufferPointer(buffer)),
                header.baseOffset == start.expectedOffset, Int64(header.totalSize) <= bound - start.position
            else { return nil }
            return header
        }
    }

    /// The start of the first batch that ends at or after `offset`, with its header if that was read; nil if it lies
    /// behind the written part.
    ///
    /// If no batch contains the offset, the batch in front of the gap may have a damaged last offset: so its checksum
    /// is compared.
    private mutating func find(
        _ offset: Int64, _ hints: PositionHints, _ epochs: LeaderEpochCache, _ location: LogLocation, _ mode: ReadMode
    ) throws(ReadFailure) -> Start? {
        if offset <= baseOffset {
            return Start(position: start(of: baseOffset, at: 0), expectedOffset: baseOffset)
        }
        if offset >= nextOffset, writtenSize == size { return nil }
        if let position = hints.position(of: offset, in: baseOffset) {
            return Start(position: start(of: offset, at: position), expectedOffset: offset)
        }
        let (found, before) = try search(offset, location, mode)
        if let before, found?.header.baseOffset ?? .max > offset {
            try verify(before..<(before + 1), epochs, location, mode)
        }
        return found.map { Start(position: $0.position, expectedOffset: $0.header.baseOffset, header: $0.header) }
    }

    /// The position of the batch that should begin at `position`: behind damage there, if all damaged offsets lie below
    /// `offset`.
    private func start(of offset: Int64, at position: Int64) -> Int64 {
        var position = position
        for range in damage where range.positions.contains(position) && range.offsets.upperBound <= offset {
            position = range.positions.upperBound
        }
        return position
    }
}

/// Positions of batch boundaries found by recent reads: a reader that goes on where it stopped needs no search.
struct PositionHints: Sendable {
    private static let capacity = 16

    private struct Hint {
        var offset: Int64
        var segment: Int64
        var position: Int64
    }

    private var hints: [Hint] = []
    private var next = 0

    func position(of offset: Int64, in segment: Int64) -> Int64? {
        hints.first { $0.offset == offset && $0.segment == segment }?.position
    }

    /// Remembers that the first batch that ends at or after `offset` begins at `position`.
    mutating func insert(_ offset: Int64, in segment: Int64, at position: Int64) {
        let hint = Hint(offset: offset, segment: segment, position: position)
        if hints.count < PositionHints.capacity {
            hints.append(hint)
        } else {
            hints[next] = hint
            next = (next + 1) % PositionHints.capacity
        }
    }

    mutating func removeAll() {
        hints = []
        next = 0
    }
}
