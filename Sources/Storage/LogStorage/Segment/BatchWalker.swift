import MartletBytes
import MartletFiles
import MartletRecords

/// Iterates over the batches of a log file, reading it through a buffer.
///
/// It reads headers only, unless asked for a checksum, and steps over ranges that are known to be damaged.
struct BatchWalker: ~Copyable {
    private let mode: ReadMode
    private let damage: [DamagedRange]
    private let offsetLimit: Int64
    private var window: FileWindow

    /// Bytes to read for the next header: few behind a large batch, whose records are skipped, and a whole window
    /// behind a small one, since the next header is near.
    private var headerReach: Int

    /// Where the next batch begins.
    private(set) var position: Int64
    /// The lowest offset that the next batch may have.
    private(set) var expectedOffset: Int64
    /// Where the batch begins that `next` returned.
    private(set) var batchPosition: Int64 = 0
    /// The lowest offset that the batch at `batchPosition` may have.
    private var batchExpectedOffset: Int64
    /// The checksum in the header of the batch at `batchPosition`; nil once it was compared, or if damage lies between
    /// this batch and the next.
    private var openChecksum: UInt32?

    /// The window for walks that read headers only. `contentWindow` is the one for walks that compare checksums.
    static let headerWindow = 4096
    static let contentWindow = 128 << 10

    /// - Parameter offsetLimit: the offset behind the last batch, where it is known.
    init(
        _ file: any File, _ mode: ReadMode, from position: Int64, to end: Int64, expectedOffset: Int64,
        offsetLimit: Int64 = .max, skipping damage: [DamagedRange] = [], window: Int = BatchWalker.headerWindow
    ) {
        self.mode = mode
        self.damage = damage
        self.offsetLimit = offsetLimit
        self.position = position
        self.expectedOffset = expectedOffset
        batchExpectedOffset = expectedOffset
        self.window = FileWindow(file, end: end, size: window)
        headerReach = window
    }

    /// The header of the next batch; nil at the end. Throws `damaged` if no batch begins there, or if it would reach
    /// past the end. If the cause is a wrong length or last offset in the batch returned before, the error names that
    /// one.
    mutating func next() throws(ReadFailure) -> RecordBatchHeader? {
        skipDamage()
        guard position < window.end else { return nil }
        let header = try readHeader()
        if header.baseOffset > expectedOffset { try checkGap(before: header) }
        batchPosition = position
        batchExpectedOffset = expectedOffset
        openChecksum = header.checksum
        position += Int64(header.totalSize)
        expectedOffset = header.nextOffset
        headerReach = header.totalSize > BatchWalker.headerWindow ? BatchWalker.headerWindow : window.size
        return header
    }

    /// A gap in front of a batch may come from compaction, but also from a damaged base offset, which the checksum does
    /// not cover. The base offset is wrong if the batch would overlap the next one or reach past the end of the log.
    private mutating func checkGap(before header: RecordBatchHeader) throws(ReadFailure) {
        if header.nextOffset > offsetLimit { throw try misfit() }
        let behind = position + Int64(header.totalSize)
        guard window.end - behind >= Int64(RecordBatchHeader.size) else { return }
        let bytes = try window.load(RecordBatchHeader.size, at: behind, reach: headerReach, mode: mode)
        guard let next = RecordBatchHeader(plausible: bytes), next.baseOffset < header.nextOffset,
            next.baseOffset >= expectedOffset
        else { return }
        throw try misfit()
    }

    /// The error that says that the batch last returned by `next` is damaged.
    var damaged: ReadFailure { .damaged(position: batchPosition, expectedOffset: batchExpectedOffset) }

    private mutating func skipDamage() {
        for range in damage where range.positions.contains(position) {
            position = range.positions.upperBound
            expectedOffset = range.offsets.upperBound
            openChecksum = nil
        }
    }

    private mutating func readHeader() throws(ReadFailure) -> RecordBatchHeader {
        guard window.end - position >= Int64(RecordBatchHeader.size) else { throw try misfit() }
        let bytes = try window.load(RecordBatchHeader.size, at: position, reach: headerReach, mode: mode)
        guard bytes.count >= RecordBatchHeader.size, let header = RecordBatchHeader(plausible: bytes),
            header.baseOffset >= expectedOffset, Int64(header.totalSize) <= window.end - position
        else { throw try misfit() }
        return header
    }

    /// The error for a batch, or an end of the file, that does not follow from the batch before it: it names the batch
    /// before if the checksum of that one is wrong.
    mutating func misfit() throws(ReadFailure) -> ReadFailure {
        if let stated = openChecksum, try !isChecksum(stated) {
            return damaged
        }
        return .damaged(position: position, expectedOffset: expectedOffset)
    }

    /// Whether the checksum of the batch last returned by `next` is right.
    mutating func isChecksumValid(_ header: RecordBatchHeader) throws(ReadFailure) -> Bool {
        openChecksum = nil
        return try isChecksum(header.checksum)
    }

    private mutating func isChecksum(_ stated: UInt32) throws(ReadFailure) -> Bool {
        try window.checksum(ofBatchAt: batchPosition..<position, mode: mode) == stated
    }
}

extension RecordBatchHeader {
    /// nil if no broker can have stored a batch with this header.
    @inline(__always)
    init?(plausible bytes: UnsafeRawBufferPointer) {
        guard let header = try? RecordBatchHeader(bytes), header.hasPlausibleOffsets else { return nil }
        self = header
    }

    var hasPlausibleOffsets: Bool { hasPlausibleOffsets(from: baseOffset) }

    /// Whether a log may hold the records if the first one has this offset.
    func hasPlausibleOffsets(from first: Int64) -> Bool {
        guard first >= 0, lastOffsetDelta >= 0 else { return false }
        let (last, overflow) = first.addingReportingOverflow(Int64(lastOffsetDelta))
        return !overflow && last < .max
    }
}

/// A part of a segment whose bytes were changed since they were written.
struct DamagedRange: Sendable, Equatable {
    var positions: Range<Int64>
    /// The offsets of the records that were there.
    var offsets: Range<Int64>
}
