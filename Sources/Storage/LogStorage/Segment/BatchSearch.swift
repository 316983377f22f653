import MartletBytes
import MartletFiles
import MartletRecords

/// Finds where a log goes on after damage. A right checksum does not prove that:
///
/// 1. A producer stores a whole batch as the value of a record.
/// 2. The disk damages the header of the batch around it.
/// 3. The next batch with a right checksum is that value, and readers would get its records.
///
/// So a batch counts only if the damaged one ends there, or if it begins a chain of batches that reaches the log's end.
struct BatchSearch {
    typealias Found = (position: Int64, header: RecordBatchHeader)

    /// A chain of this many bytes need not reach the end, since no record holds it under the default
    /// `max.message.bytes`. That limits the work, and what is lost between two damaged places.
    private static let sufficientChainBytes: Int64 = 1 << 20

    let file: any File
    /// The size of the file.
    let end: Int64
    /// The offsets that the damaged batch and those after it may have.
    let offsets: Range<Int64>
    /// The offset from which on a write may be torn; nil if none can be.
    let recoveryPoint: Int64?

    func batch(afterDamageAt position: Int64) throws(ReadFailure) -> Found? {
        let damageEnd = try endOfBatch(at: position)
        var start = damageEnd ?? position + 1
        while let candidate = try Self.nextBatch(in: file, from: start, to: end, offsets: offsets) {
            if candidate.position == damageEnd { return candidate }
            // The damaged batch had at least one offset. Without a damaged offset, no reader would stop there.
            let mayBeInRecord = candidate.position - position >= RecordBatchHeader.size
            if mayBeInRecord, candidate.header.baseOffset == offsets.lowerBound {
                start = candidate.position + Int64(candidate.header.totalSize)
                continue
            }
            guard let chainBreak = try breakInChain(from: candidate) else { return candidate }
            start = chainBreak
        }
        return nil
    }

    /// Where consecutive batches stop short of the log's end, as they do within a record; nil if they do not.
    private func breakInChain(from first: Found) throws(ReadFailure) -> Int64? {
        var position = first.position + Int64(first.header.totalSize)
        var nextOffset = first.header.nextOffset
        while position < end, position - first.position < Self.sufficientChainBytes {
            if let header = try Self.wholeBatch(in: file, at: position, to: end) {
                guard header.baseOffset >= nextOffset else { return position }
                position += Int64(header.totalSize)
                nextOffset = header.nextOffset
            } else if let batchEnd = try endOfBatch(at: position) {
                position = batchEnd
            } else {
                return try mayBeTornWrite(at: position, offset: nextOffset) ? nil : position
            }
        }
        return nil
    }

    /// A torn write is not durable, and has an offset that no later batch has.
    private func mayBeTornWrite(at position: Int64, offset: Int64) throws(ReadFailure) -> Bool {
        guard let recoveryPoint, offset >= recoveryPoint else { return false }
        var start = position
        while let later = try Self.nextBatch(in: file, from: start, to: end, offsets: offsets) {
            guard later.header.baseOffset > offset else { return false }
            start = later.position + Int64(later.header.totalSize)
            if start - position > 2 * Self.sufficientChainBytes { break }
        }
        return true
    }

    /// Where a batch ends that may be damaged; nil if its header no longer tells. If a bit of the length has flipped,
    /// the checksum shows which one. Otherwise the length counts if it leads to a header or to the end of the file.
    private func endOfBatch(at position: Int64) throws(ReadFailure) -> Int64? {
        guard end - position >= Int64(RecordBatchHeader.size) else { return nil }
        if let whole = try Self.wholeBatch(in: file, at: position, to: end) { return position + Int64(whole.totalSize) }
        let header = MutableBuffer(uninitializedCount: RecordBatchHeader.size)
        guard try file.read(into: header.bytes, at: position, .blocking) == header.count else { return nil }
        func field(at position: Int) -> UInt32 {
            UInt32(bigEndian: header.bytes.loadUnaligned(fromByteOffset: position, as: UInt32.self))
        }
        let length = field(at: RecordBatchHeader.Position.batchLength)
        let stated = field(at: RecordBatchHeader.Position.checksum)
        for bit in 0..<UInt32.bitWidth {
            guard let batchEnd = try plausibleEnd(ofBatchAt: position, length: length ^ (1 << bit)) else { continue }
            if try Self.checksum(in: file, ofBatchAt: position..<batchEnd) == stated { return batchEnd }
        }
        return try plausibleEnd(ofBatchAt: position, length: length)
    }

    private func plausibleEnd(ofBatchAt position: Int64, length: UInt32) throws(ReadFailure) -> Int64? {
        let size = Int64(RecordBatchHeader.logOverhead) + Int64(length)
        guard size >= RecordBatchHeader.size else { return nil }
        let batchEnd = position + size
        if batchEnd == end { return end }
        return try Self.header(in: file, at: batchEnd, to: end) == nil ? nil : batchEnd
    }
}

// MARK: - Single batches

extension BatchSearch {
    static func header(
        in file: any File, at position: Int64, to end: Int64
    ) throws(ReadFailure) -> RecordBatchHeader? {
        guard end - position >= Int64(RecordBatchHeader.size) else { return nil }
        let bytes = MutableBuffer(uninitializedCount: RecordBatchHeader.size)
        guard try file.read(into: bytes.bytes, at: position, .blocking) == bytes.count else { return nil }
        return RecordBatchHeader(plausible: UnsafeRawBufferPointer(bytes.bytes))
    }

    /// The batch at `position` if its checksum is right; its offsets may be wrong.
    static func wholeBatch(
        in file: any File, at position: Int64, to end: Int64
    ) throws(ReadFailure) -> RecordBatchHeader? {
        guard let header = try header(in: file, at: position, to: end),
            try isWhole(header, in: file, at: position, to: end)
        else { return nil }
        return header
    }

    /// Whether the file was cut inside the batch at `position`, behind its header.
    static func isCutShort(in file: any File, at position: Int64, to end: Int64) throws(ReadFailure) -> Bool {
        guard let header = try header(in: file, at: position, to: end) else { return false }
        guard Int64(header.totalSize) > end - position else { return false }
        // If the checksum fits the rest of the file, only the batch's length is damaged.
        return try checksum(in: file, ofBatchAt: position..<end) != header.checksum
    }

    private static func isWhole(
        _ header: RecordBatchHeader, in file: any File, at position: Int64, to end: Int64
    ) throws(ReadFailure) -> Bool {
        guard Int64(header.totalSize) <= end - position else { return false }
        return try checksum(in: file, ofBatchAt: position..<(position + Int64(header.totalSize))) == header.checksum
    }

    /// nil if the file is too short.
    private static func checksum(in file: any File, ofBatchAt positions: Range<Int64>) throws(ReadFailure) -> UInt32? {
        var window = FileWindow(file, end: positions.upperBound, size: min(positions.count, BatchWalker.contentWindow))
        return try window.checksum(ofBatchAt: positions, mode: .blocking)
    }

    /// Searches, byte by byte, for the next whole batch with a right checksum and all offsets in the range.
    /// It may be a part of a record.
    static func nextBatch(
        in file: any File, from position: Int64, to end: Int64, offsets: Range<Int64>
    ) throws(ReadFailure) -> Found? {
        let window = MutableBuffer(uninitializedCount: BatchWalker.contentWindow)
        var windowStart = position
        while end - windowStart >= Int64(RecordBatchHeader.size) {
            let wanted = Int(min(Int64(window.count), end - windowStart))
            let count = try file.read(
                into: UnsafeMutableRawBufferPointer(rebasing: window.bytes[..<wanted]), at: windowStart, .blocking)
            guard count >= RecordBatchHeader.size else { return nil }
            for offset in 0...(count - RecordBatchHeader.size) {
                guard window.bytes[offset + RecordBatchHeader.Position.magic] == RecordBatchHeader.magic else {
                    continue
                }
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
