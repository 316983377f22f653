import MartletBugInjection
import MartletBytes
import MartletFiles
import MartletRecords

/// Compares the checksums of what is read from the disk, once for each block until `Log.forgetVerification`.
extension Segment {
    /// The most bytes whose checksums a shard compares on its own thread; more are left to the pool. One fetch may do
    /// that for hundreds of partitions.
    private static var inlineBytes: Int64 { Threshold.verifiedBlock.isSmall ? 512 : 64 << 10 }

    /// An offset checksum needs all batches of its block, also those that were written lately.
    private var verificationEnd: Int64 { offsetChecksums.isEmpty ? verified.end : writtenSize }

    /// Compares the checksums of all batches in the range that were not compared yet, and their leader epochs, which
    /// the checksums do not cover. Throws `damaged` at the first bad batch.
    mutating func verify(
        _ positions: Range<Int64>, _ epochs: LeaderEpochCache, _ location: LogLocation, _ mode: ReadMode
    ) throws(ReadFailure) {
        let blocks = verified.missing(in: positions)
        guard let first = blocks.first else { return }
        if mode == .cached, verificationEnd - first * VerifiedBlocks.blockSize > Segment.inlineBytes {
            throw .needsDisk
        }
        if version == .compacted { try checkSize(location) }
        for block in blocks {
            try verify(block, epochs, location, mode)
            verified.insert(block)
        }
    }

    /// A file of another size may be an older version, and only recovery can tell. The log's own file counts as missing: ENOENT.
    private mutating func checkSize(_ location: LogLocation) throws(ReadFailure) {
        guard isSealed, !needsSealing else { return }
        let file = try openLog(location)
        let fileSize: Int64
        do {
            fileSize = try file.size()
        } catch {
            throw .file(error)
        }
        guard fileSize == writtenSize else { throw .file(FileError("read", location.path(baseOffset, .log), code: 2)) }
    }

    private mutating func verify(
        _ block: Int64, _ epochs: LeaderEpochCache, _ location: LogLocation, _ mode: ReadMode
    ) throws(ReadFailure) {
        let first = block * VerifiedBlocks.blockSize
        let end = min(first + VerifiedBlocks.blockSize, verificationEnd)
        let start = try start(location, mode) { entry, _ in Int64(entry.position) <= first }
        var walker = BatchWalker(
            try openLog(location), mode, from: start.position, to: writtenSize, expectedOffset: start.expectedOffset,
            offsetLimit: offsetLimit, skipping: damage, window: BatchWalker.contentWindow)
        var offsets = OffsetVerifier(checksums: offsetChecksums, expectedOffset: start.expectedOffset)
        while walker.position < end, let header = try walker.next() {
            if walker.batchPosition >= end { return }
            if walker.batchPosition >= first,
                try !walker.isChecksumValid(header)
                    || !epochs.admits(LeaderEpoch(header.partitionLeaderEpoch), at: header.lastOffset)
            {
                throw walker.damaged
            }
            try offsets.add(header, at: walker.batchPosition)
        }
    }

    /// Finds out how far the damage at `position` reaches, and records it in `damage`.
    ///
    /// - Parameters:
    ///   - limit: the offset at which batches behind the damage must end at the latest; nil is the segment's end.
    ///   - end: the end of the offsets that are damaged if no batch follows; nil is the segment's end.
    @discardableResult
    mutating func examineDamage(
        at position: Int64, expectedOffset: Int64, limit: Int64? = nil, end: Int64? = nil, _ location: LogLocation
    ) throws(ReadFailure) -> DamagedRange {
        let limit = limit ?? nextOffset
        let end = end ?? nextOffset
        let file = try openLog(location)
        let first = try Segment.wholeBatch(in: file, at: position, to: writtenSize)
        let offsets = expectedOffset..<max(limit, expectedOffset)
        var start = position + Int64(first?.totalSize ?? 1)
        if first == nil, let size = try agreedSize(at: position, expectedOffset: expectedOffset, end: end, file) {
            start = position + Int64(size)
        }
        var next = try Segment.nextBatch(in: file, from: start, to: writtenSize, offsets: offsets)
        if let first, let neighbour = next, neighbour.position == position + Int64(first.totalSize),
            try isDoubtful(neighbour, behind: first, expectedOffset: expectedOffset, end: end, file)
        {
            next = try Segment.nextBatch(
                in: file, from: neighbour.position + Int64(neighbour.header.totalSize), to: writtenSize,
                offsets: offsets)
        }
        let range = DamagedRange(
            positions: position..<(next?.position ?? writtenSize),
            offsets: expectedOffset..<max(next?.header.baseOffset ?? end, expectedOffset))
        damage.removeAll { range.positions.overlaps($0.positions) }
        damage.append(range)
        damage.sort { $0.positions.lowerBound < $1.positions.lowerBound }
        return range
    }

    mutating func recordUnlessKnown(_ range: DamagedRange) {
        guard !damage.contains(where: { $0 == range || $0.positions.overlaps(range.positions) }) else { return }
        damage.append(range)
        damage.sort { $0.positions.lowerBound < $1.positions.lowerBound }
    }

    /// The length that a damaged batch declares, if what follows at that distance (the next batch or the end of the
    /// file) has the offset that the damaged header implies. The search for the next batch then skips the records,
    /// whose content may look like a batch.
    private func agreedSize(
        at position: Int64, expectedOffset: Int64, end: Int64, _ file: any File
    ) throws(ReadFailure) -> Int? {
        guard let header = try Segment.header(in: file, at: position, to: writtenSize),
            header.baseOffset == expectedOffset, Int64(header.totalSize) <= writtenSize - position
        else { return nil }
        let behind = position + Int64(header.totalSize)
        if behind == writtenSize { return header.nextOffset == end ? header.totalSize : nil }
        let next = try Segment.wholeBatch(in: file, at: behind, to: writtenSize)
        return next?.baseOffset == header.nextOffset ? header.totalSize : nil
    }

    /// Two valid batches have overlapping offsets, and either may have the wrong ones. Returns false if the second
    /// one's can be believed: if no offset is missing in front of the two, given that the first one had the expected
    /// offsets, nor behind them.
    private func isDoubtful(
        _ neighbour: (position: Int64, header: RecordBatchHeader), behind first: RecordBatchHeader,
        expectedOffset: Int64, end: Int64, _ file: any File
    ) throws(ReadFailure) -> Bool {
        let second = neighbour.header
        let position = neighbour.position + Int64(neighbour.header.totalSize)
        guard first.baseOffset >= expectedOffset, second.baseOffset < first.nextOffset else { return false }
        guard second.baseOffset - expectedOffset == Int64(first.lastOffsetDelta) + 1 else { return true }
        if let third = try Segment.header(in: file, at: position, to: writtenSize) {
            return third.baseOffset != second.nextOffset
        }
        return second.nextOffset < end
    }

    static func header(
        in file: any File, at position: Int64, to end: Int64
    ) throws(ReadFailure) -> RecordBatchHeader? {
        guard end - position >= Int64(RecordBatchHeader.size) else { return nil }
        let bytes = MutableBuffer(uninitializedCount: RecordBatchHeader.size)
        guard try file.read(into: bytes.bytes, at: position, .blocking) == bytes.count else { return nil }
        return RecordBatchHeader(plausible: UnsafeRawBufferPointer(bytes.bytes))
    }

    /// The batch at `position` if its checksum is right; its offsets may be wrong.
    private static func wholeBatch(
        in file: any File, at position: Int64, to end: Int64
    ) throws(ReadFailure) -> RecordBatchHeader? {
        guard let header = try header(in: file, at: position, to: end),
            try isWhole(header, in: file, at: position, to: end)
        else { return nil }
        return header
    }

    private static func isWhole(
        _ header: RecordBatchHeader, in file: any File, at position: Int64, to end: Int64
    ) throws(ReadFailure) -> Bool {
        guard Int64(header.totalSize) <= end - position else { return false }
        var walker = BatchWalker(
            file, .blocking, from: position, to: end, expectedOffset: header.baseOffset,
            window: BatchWalker.contentWindow)
        guard let header = try walker.next() else { return false }
        return try walker.isChecksumValid(header)
    }

    /// Searches, byte by byte, for the next whole batch with a right checksum and all offsets in the range.
    static func nextBatch(
        in file: any File, from position: Int64, to end: Int64, offsets: Range<Int64>
    ) throws(ReadFailure) -> (position: Int64, header: RecordBatchHeader)? {
        let window = MutableBuffer(uninitializedCount: BatchWalker.contentWindow)
        var windowStart = position
        while end - windowStart >= Int64(RecordBatchHeader.size) {
            let wanted = Int(min(Int64(window.count), end - windowStart))
            let count = try file.read(
                into: UnsafeMutableRawBufferPointer(rebasing: window.bytes[..<wanted]), at: windowStart, .blocking)
            guard count >= RecordBatchHeader.size else { return nil }
            for offset in 0...(count - RecordBatchHeader.size) where window.bytes[offset + 16] == 2 {
                let bytes = UnsafeRawBufferPointer(rebasing: window.bytes[offset..<count])
                let candidate = windowStart + Int64(offset)
                guard let header = RecordBatchHeader(plausible: bytes), header.baseOffset >= offsets.lowerBound,
                    header.nextOffset <= offsets.upperBound
                else { continue }
                if try isWhole(header, in: file, at: candidate, to: end) { return (candidate, header) }
            }
            windowStart += Int64(count - RecordBatchHeader.size + 1)
        }
        return nil
    }
}
