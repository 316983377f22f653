import MartletBytes
import MartletCollections
import MartletFiles
import MartletRecords

/// Reads a part of a segment from the disk itself. It compares the batches with their checksums, their neighbours and the
/// leader epochs, and then the index entries with the batches.
struct SegmentScrub: Sendable {
    /// An intact batch of the slice.
    private struct Batch {
        let position: Int64
        let header: RecordBatchHeader
    }

    private let slice: LogSlice
    private let location: LogLocation
    private let epochs: LeaderEpochCache
    private let mayHaveGaps: Bool
    private let upgradeOffset: Int64
    /// A copy that ends where the file does.
    private var segment: Segment
    private var reading: ScrubReading
    private var batches: [Batch] = []

    init(_ slice: LogSlice, in original: Segment, of log: Log, digestOffsets: Range<Int64>) {
        self.slice = slice
        location = log.location
        epochs = log.epochs
        mayHaveGaps = log.isCompacted
        upgradeOffset = log.upgradeOffset
        reading = ScrubReading(endOffset: slice.offsets.upperBound, digestOffsets: digestOffsets)
        segment = original
        // An open file would still have its bytes after it was removed or replaced.
        segment.closeFiles()
        segment.writtenSize = log.storedSize(of: original)
        segment.nextOffset = min(original.nextOffset, log.storedOffsets.upperBound)
    }

    var baseOffset: Int64 { segment.baseOffset }

    func run() -> LogScrub.Outcome {
        guard segment.writtenSize > 0 else { return .success(reading) }
        var scrub = self
        do throws(ReadFailure) {
            guard let kind = try scrub.findBadFile() else { return .success(scrub.reading) }
            return .failure(.badFile(LogFiles.name(baseOffset, kind), offset: baseOffset))
        } catch .file(let error) {
            return .failure(ScrubFailure(error))
        } catch {
            // A file has become shorter during the read. The next attempt tells which.
            return .failure(.busy)
        }
    }

    private mutating func findBadFile() throws(ReadFailure) -> LogFiles.Kind? {
        guard try hasSize(segment.writtenSize, kind: .log) else { return .log }
        guard try hasSize(segment.offsetIndex.storedSize, kind: .offsetIndex) else { return .offsetIndex }
        guard try hasSize(segment.timeIndex.storedSize, kind: .timeIndex) else { return .timeIndex }
        try readBatches()
        for batch in batches { reading.digest.add(batch.header, within: slice.offsets) }
        if reading.hasUnmarkedGap { try storeGapMarker() }
        for entry in try entries(of: segment.offsetIndex, kind: .offsetIndex, relativeOffset: { $0.relativeOffset }) {
            guard batch(endingAt: entry.relativeOffset)?.position == Int64(entry.position) else { return .offsetIndex }
        }
        for entry in try entries(of: segment.timeIndex, kind: .timeIndex, relativeOffset: { $0.relativeOffset }) {
            guard batch(endingAt: entry.relativeOffset)?.header.maxTimestamp == entry.timestamp else {
                return .timeIndex
            }
        }
        return nil
    }

    private func hasSize(_ expected: Int64, kind: LogFiles.Kind) throws(ReadFailure) -> Bool {
        do {
            let size = try location.fileSystem.status(location.path(baseOffset, kind))?.size ?? 0
            let mayGrow = !segment.isSealed || segment.needsSealing
            return mayGrow ? size >= expected : size == expected
        } catch {
            throw .file(error)
        }
    }

    private func storeGapMarker() throws(ReadFailure) {
        do {
            try location.createMarker(LogFiles.gapMarker)
        } catch {
            throw .file(error)
        }
    }

    // MARK: Batches

    private mutating func readBatches() throws(ReadFailure) {
        let plainFile = try location.open(baseOffset, .log, .read)
        segment.log = UncachedFile(plainFile, expecting: 0..<0)
        var start = try findStart()
        let file = UncachedFile(
            plainFile, expecting: start.position..<min(start.position + slice.bytes, segment.writtenSize))
        segment.log = file
        defer { reading.bytes = file.bytesRead }
        while start.position < segment.writtenSize {
            do {
                return try walk(file, from: start)
            } catch .damaged(let position, let expectedOffset) {
                let range = try segment.examineDamage(at: position, expectedOffset: expectedOffset, location)
                reading.damage.append(range)
                // A changed offset is found only at the end of its block, so the batches after it are read twice.
                batches.removeAll { $0.position >= position }
                start = Segment.Start(position: range.positions.upperBound, expectedOffset: range.offsets.upperBound)
            }
        }
    }

    /// The walk begins before the slice, so that it also sees a gap between two slices.
    private mutating func findStart() throws(ReadFailure) -> Segment.Start {
        let first = slice.offsets.lowerBound
        do {
            let start = try segment.start(location, .blocking) { entry, base in
                Int64(entry.relativeOffset) < first - base
            }
            if segment.offsetChecksums.isEmpty { return start }
            // Those checksums need all batches of a block.
            let blockStart = start.position - start.position % VerifiedBlocks.blockSize
            return try segment.start(location, .blocking) { entry, _ in Int64(entry.position) <= blockStart }
        } catch .badIndex {
            // Either the entry or its batch is damaged, and only the batches before them tell which.
            return Segment.Start(position: 0, expectedOffset: baseOffset)
        }
    }

    /// Throws `damaged` at the first bad batch.
    private mutating func walk(_ file: UncachedFile, from start: Segment.Start) throws(ReadFailure) {
        var walker = BatchWalker(
            file, .blocking, from: start.position, to: segment.writtenSize, expectedOffset: start.expectedOffset,
            offsetLimit: segment.offsetLimit, skipping: segment.damage, window: BatchWalker.contentWindow)
        var offsets = OffsetVerifier(checksums: segment.offsetChecksums, expectedOffset: start.expectedOffset)
        while walker.expectedOffset < reading.endOffset {
            let expected = walker.expectedOffset
            guard let header = try walker.next() else {
                // Compaction keeps the last batch of a sealed segment.
                let mustReachEnd = segment.isSealed || !mayHaveGaps
                if mustReachEnd, isNewGap(from: expected, to: segment.nextOffset) { throw try walker.misfit() }
                return
            }
            guard try walker.isChecksumValid(header),
                epochs.admits(LeaderEpoch(header.partitionLeaderEpoch), at: header.lastOffset)
            else { throw walker.damaged }
            if !mayHaveGaps, isNewGap(from: expected, to: header.baseOffset) {
                guard header.baseOffset < upgradeOffset else { throw walker.damaged }
                reading.hasUnmarkedGap = true
            }
            try offsets.add(header, at: walker.batchPosition)
            add(header, at: walker.batchPosition)
        }
    }

    private func isNewGap(from start: Int64, to end: Int64) -> Bool {
        end > max(start, slice.offsets.lowerBound) && !isDamaged(end - 1)
    }

    private func isDamaged(_ offset: Int64) -> Bool { segment.damage.contains { $0.offsets.contains(offset) } }

    private mutating func add(_ header: RecordBatchHeader, at position: Int64) {
        guard slice.offsets.overlaps(header.baseOffset..<header.nextOffset) else { return }
        batches.append(Batch(position: position, header: header))
        if header.recordCount > 0 { reading.hasRecords = true }
        if position - batches[0].position > 2 * slice.bytes {
            reading.endOffset = min(reading.endOffset, header.nextOffset)
        }
    }

    // MARK: Indexes

    /// The entries of an index file that have to name one of `batches`. The next slice begins with the entry after them, so
    /// an entry with a damaged offset belongs to some slice too.
    private func entries<Key>(
        of index: SparseIndex<Key>, kind: LogFiles.Kind, relativeOffset: (SparseIndexEntry<Key>) -> UInt32
    ) throws(ReadFailure) -> [SparseIndexEntry<Key>] {
        guard index.storedCount > 0 else { return [] }
        let file = try location.open(baseOffset, kind, .read)
        let stored = SparseIndex<Key>(storedCount: index.storedCount, last: nil)
        func count(below offset: Int64) throws(ReadFailure) -> Int {
            if offset >= segment.nextOffset { return stored.count }
            let last = try stored.floor({ file }, .blocking) { Int64(relativeOffset($0)) < offset - baseOffset }
            return last.map { $0.index + 1 } ?? 0
        }
        let first = try count(below: slice.offsets.lowerBound)
        let end = try count(below: reading.endOffset)
        guard first < end else { return [] }
        let entries = try stored.entries(in: first..<end, of: file, .blocking)
        return entries.filter { !isDamaged(baseOffset &+ Int64(relativeOffset($0))) }
    }

    private func batch(endingAt relativeOffset: UInt32) -> Batch? {
        let offset = baseOffset &+ Int64(relativeOffset)
        let index = batches.partitionPoint { $0.header.lastOffset >= offset }
        return index < batches.count && batches[index].header.lastOffset == offset ? batches[index] : nil
    }
}
