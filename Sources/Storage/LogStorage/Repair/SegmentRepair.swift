import MartletBugInjection
import MartletBytes
import MartletFiles
import MartletRecords

/// Builds new segments, with the batches of another copy in place of a range of this log. For the blocking pool.
///
/// The new files have temporary names, which recovery removes, until `Log.beginRepair` has them replace the old ones. So the log
/// never has less than before, wherever a crash interrupts this.
public struct SegmentRepair: Sendable {
    /// What `store` has achieved.
    public enum Progress: Sendable {
        /// More batches are needed, from `nextOffset` on.
        case incomplete
        /// The new segments are durable. They may lack the end of the range, which then remains damaged.
        case complete
        /// The other copy has no batch that fits.
        case failed
        /// One of the copies has compacted the range further than the other. See `widened(upTo:at:in:)`.
        case compactedDifferently
    }

    private let location: LogLocation
    private let epochs: LeaderEpochCache
    private let segmentLimit: Int64
    private let firstSegment: Int64
    private let isCompacted: Bool
    /// The size of an outdated file says nothing of how far this log is compacted.
    private let isOutdated: Bool
    private let damage: DamagedRange
    /// `Log.generation` at the beginning. With another one the positions say nothing any more.
    let generation: UInt64

    /// The old bytes before `start` and from `end` on are kept.
    private var start: LogCut
    private(set) var end: LogCut
    /// The first offset that is fetched.
    private var firstOffset: Int64
    /// The bytes that the old file of `end` had at the beginning. The log may append to it meanwhile.
    private var knownSize: Int64
    private let isInActiveSegment: Bool
    private(set) var isWidened = false

    /// The base offsets of the new segments.
    private var newSegments: [Int64] = []
    /// Where the next batch goes in the last of them.
    private var position: Int64 = 0
    /// The first offsets of the leader epochs in the fetched batches.
    private(set) var fetchedEpochs = LeaderEpochCache()
    /// The offset from which batches are needed.
    public private(set) var nextOffset: Int64
    private var fetchedBytes = 0
    /// Whether the other copy has compacted the last offset of the range away.
    private var hasClosedGap = false

    /// For the damaged range of a log that has this offset; nil if there is none, or its neighbours are not in the file yet.
    public init?(_ log: Log, at offset: Int64) {
        let segment = log.segments.segments[log.segments.index(containing: offset)]
        guard let damage = segment.damage.first(where: { $0.offsets.contains(offset) }) else { return nil }
        self.init(log, damage: damage, in: segment)
    }

    /// For all records of a log, whether or not any is damaged; nil if it has none, or some are not in their file yet.
    public init?(replacingAllOf log: Log) {
        let end = log.logEndOffset
        guard end > log.localStartOffset else { return nil }
        let last = log.segments.segments[log.segments.index(containing: end - 1)]
        self.init(log, damage: DamagedRange(positions: last.size..<last.size, offsets: end..<end), in: last)
        extendToStart(of: log)
    }

    private init?(_ log: Log, damage: DamagedRange, in segment: Segment) {
        knownSize = log.storedSize(of: segment)
        guard damage.positions.upperBound <= knownSize else { return nil }
        self.damage = damage
        location = log.location
        epochs = log.epochs
        segmentLimit = log.configuration.segmentLimit
        firstSegment = log.firstSegmentOffset
        isCompacted = log.isCompacted
        isOutdated = segment.version == .outdated
        generation = log.generation
        isInActiveSegment = !segment.isSealed
        firstOffset = max(damage.offsets.lowerBound, log.localStartOffset)
        nextOffset = firstOffset
        start = LogCut(
            end: damage.offsets.lowerBound, segment: segment.baseOffset, position: damage.positions.lowerBound)
        end = LogCut(end: damage.offsets.upperBound, segment: segment.baseOffset, position: damage.positions.upperBound)
        // Records that are missing after a segment get a new one, so that the old one is not copied.
        if segment.isSealed, start.position == knownSize {
            start = LogCut(end: start.end, segment: start.end, position: 0)
        }
    }

    /// The damaged offsets that the new segments have.
    public var repairedOffsets: Range<Int64> { damage.offsets.clamped(to: firstOffset..<nextOffset) }

    /// The offsets whose old bytes are not kept.
    var replacedOffsets: Range<Int64> { start.end..<end.end }

    /// A repair that has not begun, and replaces the log from its start up to `offset`, or up to the end of the damage if that
    /// is later. nil if the log has changed.
    ///
    /// A range of a compacted log fits only the copy that it comes from. Otherwise:
    ///
    /// 1. This replica has removed a value at offset 5, and later its tombstone at offset 50. The other one has both.
    /// 2. The offsets 0 to 9 are repaired. The value is back, and nothing deletes it.
    ///
    /// - Parameters:
    ///   - offset: where a batch of the other copy ends. This log must have removed no later tombstone or marker.
    ///   - cut: the place of that offset in this log.
    public func widened(upTo offset: Int64, at cut: LogCut, in log: Log) -> SegmentRepair? {
        guard log.generation == generation, var repair = SegmentRepair(log, at: firstOffset) else { return nil }
        repair.extendToStart(of: log)
        if offset > end.end, let index = log.segments.index(of: cut.segment) {
            // The cut lies before such a damaged range, which therefore has to be repaired first.
            let endsInDamage = log.corruptOffsets.contains { $0.upperBound > cut.end && $0.lowerBound < offset }
            guard !endsInDamage else { return nil }
            repair.end = LogCut(end: offset, segment: cut.segment, position: cut.position)
            repair.knownSize = max(log.storedSize(of: log.segments.segments[index]), cut.position)
        }
        return repair
    }

    private mutating func extendToStart(of log: Log) {
        isWidened = true
        start = LogCut(end: firstSegment, segment: firstSegment, position: 0)
        firstOffset = log.localStartOffset
        nextOffset = firstOffset
    }

    // MARK: Fetched batches

    /// Stores what the other copy has returned for `nextOffset`, up to the first batch that is damaged too, or that this log never
    /// had. No bytes mean that it has nothing more.
    ///
    /// - Throws: if an old file cannot be read, or a new one cannot be written.
    public mutating func store(_ records: UnsafeRawBufferPointer) throws(FileError) -> Progress {
        let fetchOffset = nextOffset
        var file: (any File)?
        try appendFittingBatches(of: records, to: &file)
        // Each file is synced before it is closed, since the kernel may forget a failed write after that.
        try file?.sync()
        let hasAllBatches = nextOffset == end.end
        if isCompacted, !isWidened, !PlantedBug.repairMixesCompactions.isOn {
            let isLarger = fetchedBytes > damage.positions.count
            let isSmaller = hasAllBatches && fetchedBytes < damage.positions.count
            if isLarger || isSmaller || isOutdated { return .compactedDifferently }
            if hasAllBatches, try hasLostBytes() { return .compactedDifferently }
        }
        if !hasAllBatches {
            if nextOffset > fetchOffset { return .incomplete }
            guard nextOffset > firstOffset, !isCompacted else { return .failed }
            // The rest of the range becomes a gap between two segments, which recovery takes for damage again.
            if isInActiveSegment || end.position < knownSize { try beginSegment(at: end.end).sync() }
        }
        try copyOldBytes(0..<start.position, of: start.segment, to: newSegments[0], at: 0)
        try copyOldEnd(from: end.position, to: knownSize)
        return .complete
    }

    /// Whether bytes of the damaged range are missing, because its file was cut or a later file is lost. Its size then
    /// says nothing of how far it was compacted. If the sizes were compared all the same:
    ///
    /// 1. This replica has an aborted record, and its file is cut inside the marker, after 61 bytes.
    /// 2. The other copy has removed the record, and has left only the marker's header, which also has 61 bytes.
    /// 3. The header replaces the marker, and the record counts as committed.
    private func hasLostBytes() throws(FileError) -> Bool {
        let positions = damage.positions
        if positions.isEmpty { return true }
        guard end.position == knownSize else { return false }
        // A segment ends with a batch, so this log had one at the range's last offset. The other copy lacks that batch and
        // still has as many bytes, so this log must have lost a file.
        if hasClosedGap { return true }
        guard let file = try openOld(end.segment, toRead: positions) else { return false }
        do {
            return try BatchSearch.isCutShort(in: file, at: positions.lowerBound, to: knownSize)
        } catch .file(let error) {
            throw error
        } catch {
            throw location.unreadable
        }
    }

    private mutating func appendFittingBatches(of records: UnsafeRawBufferPointer, to file: inout (any File)?)
        throws(FileError)
    {
        var batches = RecordBatches(records)
        while nextOffset < end.end, let batch = try? batches.next() {
            let header = batch.header
            guard batch.isChecksumValid, header.hasPlausibleOffsets else { return }
            // A block of the bucket may begin with earlier batches.
            if header.nextOffset <= nextOffset { continue }
            guard header.baseOffset <= nextOffset || isCompacted else { return }
            guard header.baseOffset < end.end else { return try closeGap(in: &file) }
            guard fits(header) else { return }
            try append(batch.bytes, header, to: &file)
            fetchedBytes += batch.bytes.count
        }
    }

    private func fits(_ header: RecordBatchHeader) -> Bool {
        guard header.nextOffset <= end.end, header.baseOffset >= lowestBaseOffset else { return false }
        let epoch = LeaderEpoch(header.partitionLeaderEpoch)
        if epochs.admits(epoch, at: header.lastOffset) { return true }
        // Leader epochs that were rebuilt from the batches lack those that began within the damage.
        guard damage.offsets.contains(header.lastOffset) else { return false }
        // Without an epoch before the damage, recovery cannot tell a raised first epoch from a lowered second one.
        // So the first entry may be too low, and the other copy decides.
        guard let before = epochs.epoch(at: header.lastOffset) else { return true }
        guard let after = epochs.epoch(at: damage.offsets.upperBound) else { return false }
        return before < epoch && epoch <= after
    }

    /// The log's start may lie inside the first batch.
    private var lowestBaseOffset: Int64 {
        guard newSegments.isEmpty else { return nextOffset }
        return start.segment == firstSegment && start.position == 0 ? 0 : start.end
    }

    /// Offsets that are missing at the end of a segment would be taken for damage again.
    private mutating func closeGap(in file: inout (any File)?) throws(FileError) {
        let last = end.end - 1
        let header = RecordBatchHeader(emptyAt: last, leaderEpoch: (epochs.epoch(at: last) ?? .unknown).rawValue)
        let batch = MutableBuffer(uninitializedCount: header.totalSize)
        header.store(in: batch.bytes)
        try append(UnsafeRawBufferPointer(batch.bytes), header, to: &file)
        hasClosedGap = true
    }

    /// - Parameter file: that of the last new segment, if it is open.
    private mutating func append(
        _ batch: UnsafeRawBufferPointer, _ header: RecordBatchHeader, to file: inout (any File)?
    ) throws(FileError) {
        if newSegments.isEmpty {
            file = try beginSegment(at: min(start.segment, header.baseOffset))
            position = start.position
        } else if position + Int64(batch.count) > segmentLimit || header.lastOffset - lastSegment > Int64(Int32.max) {
            try file?.sync()
            file = try beginSegment(at: nextOffset)
        } else if file == nil {
            file = try open(lastSegment)
        }
        try file?.writeAll([batch], at: position)
        position += Int64(batch.count)
        nextOffset = header.nextOffset
        fetchedEpochs.assign(LeaderEpoch(header.partitionLeaderEpoch), startOffset: header.baseOffset)
    }

    // MARK: Files

    private var lastSegment: Int64 { newSegments[newSegments.count - 1] }

    private mutating func beginSegment(at offset: Int64) throws(FileError) -> any File {
        newSegments.append(offset)
        position = 0
        return try open(offset, .replace)
    }

    private func open(_ segment: Int64, _ mode: OpenMode = .readWrite) throws(FileError) -> any File {
        try location.fileSystem.open(location.path(segment, .log, LogFiles.temporarySuffix), mode)
    }

    /// Returns nil if the file is gone. Bad sectors read as zeros, so that one does not prevent the repair of another.
    private func openOld(_ segment: Int64, toRead positions: Range<Int64>) throws(FileError) -> UncachedFile? {
        let path = location.path(segment, .log)
        guard try location.fileSystem.status(path) != nil else { return nil }
        return UncachedFile(try location.fileSystem.open(path, .read), expecting: positions)
    }

    private func copyOldEnd(from first: Int64, to size: Int64) throws(FileError) {
        try copyOldBytes(first..<size, of: end.segment, to: lastSegment, at: position + first - end.position)
    }

    /// What the old file has lost meanwhile is missing in the new one too. Recovery finds that, and another repair follows.
    private func copyOldBytes(_ positions: Range<Int64>, of old: Int64, to new: Int64, at target: Int64)
        throws(FileError)
    {
        guard !positions.isEmpty, let file = try openOld(old, toRead: positions) else { return }
        let output = try open(new)
        _ = try file.copy(positions, to: output, shift: target - positions.lowerBound)
        try output.sync()
    }

    /// Adds what the log has appended since the repair began.
    ///
    /// - Parameter size: the bytes that the old file of `end` has now.
    func catchUp(toSize size: Int64) throws(FileError) {
        try copyOldEnd(from: knownSize, to: size)
    }

    /// The last step of a complete repair.
    var swap: SegmentSwap { SegmentSwap(newSegments: newSegments, endOffset: end.end) }

    /// Removes the new files, unless they have begun to replace the old ones. If that fails, the next recovery does it.
    public func abandon() {
        guard (try? SegmentSwap.isPending(in: location)) == false else { return }
        for segment in newSegments {
            try? location.fileSystem.removeIfPresent(location.path(segment, .log, LogFiles.temporarySuffix))
        }
    }
}
