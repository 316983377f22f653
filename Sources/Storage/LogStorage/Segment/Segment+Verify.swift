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
            // These offsets are the next segment's. A recovery that walks over the batch does not serve it either.
            if isSealed, header.nextOffset > offsetLimit { throw walker.damaged }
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
        let first = try BatchSearch.wholeBatch(in: file, at: position, to: writtenSize)
        let offsets = expectedOffset..<max(limit, expectedOffset)
        let search = BatchSearch(file: file, end: writtenSize, offsets: offsets, recoveryPoint: end < limit ? end : nil)
        var next = try search.batch(afterDamageAt: position)
        if let first, let neighbour = next, neighbour.position == position + Int64(first.totalSize),
            try isDoubtful(neighbour, behind: first, expectedOffset: expectedOffset, end: end, file)
        {
            next = try search.batch(afterDamageAt: neighbour.position)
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
        if let third = try BatchSearch.header(in: file, at: position, to: writtenSize) {
            return third.baseOffset != second.nextOffset
        }
        return second.nextOffset < end
    }
}
