import MartletRecords

/// A fingerprint of the batches in a range of offsets, by which replicas are compared.
///
/// The range is divided into at most 65 parts, at the multiples of a power of two. Each offset adds the hash of its batch to
/// the sum of its part. So the sums do not depend on segments, or on the order of reading, and digests of different ranges
/// still have boundaries in common.
public struct LogDigest: Sendable, Equatable {
    private struct Part: Equatable {
        var sum: Int64 = 0
        /// How many offsets have been added.
        var count: Int64 = 0
    }

    public let offsets: Range<Int64>
    /// A whole part has 2^`shift` offsets.
    private let shift: Int
    private var parts: [Part]

    /// A digest to which nothing was added. No offset may be negative.
    public init(of offsets: Range<Int64>) {
        self.offsets = offsets
        shift = max(Int.bitWidth - offsets.count.leadingZeroBitCount - 6, 0)
        let count = offsets.isEmpty ? 0 : (offsets.upperBound - 1) >> shift - offsets.lowerBound >> shift + 1
        parts = Array(repeating: Part(), count: Int(count))
    }

    /// Reads what `encoded` has written; nil if the values are no digest of these offsets.
    public init?(startOffset: Int64, endOffset: Int64, encoded: [Int64]) {
        guard startOffset >= 0, startOffset <= endOffset else { return nil }
        self.init(of: startOffset..<endOffset)
        guard encoded.count == 2 * parts.count else { return nil }
        parts = parts.indices.map { Part(sum: encoded[2 * $0], count: encoded[2 * $0 + 1]) }
    }

    /// The sum and the count of each part.
    public var encoded: [Int64] { parts.flatMap { [$0.sum, $0.count] } }

    /// The offsets of each part, in order.
    public var ranges: [Range<Int64>] { parts.indices.map(range(ofPart:)) }

    /// The sum of whole parts. It is nil for any other range, and if an offset was not read, is damaged, or was compacted.
    public func sum(of range: Range<Int64>) -> Int64? {
        guard !range.isEmpty, range.clamped(to: offsets) == range else { return nil }
        var sum: Int64 = 0
        for index in indices(of: range) {
            let whole = self.range(ofPart: index)
            guard whole.clamped(to: range) == whole, parts[index].count == whole.count else { return nil }
            sum &+= parts[index].sum
        }
        return sum
    }

    /// Adds what another read has found for other offsets of the same range.
    public mutating func add(_ other: LogDigest) {
        precondition(other.offsets == offsets, "only digests of one range are added")
        for index in parts.indices {
            parts[index].sum &+= other.parts[index].sum
            parts[index].count &+= other.parts[index].count
        }
    }

    /// Adds the offsets that an intact batch has in `range`. Each replica compacts at its own time, so a batch that
    /// compaction has changed is left out.
    mutating func add(_ header: RecordBatchHeader, within range: Range<Int64>) {
        let batch = header.baseOffset..<header.nextOffset
        let added = batch.clamped(to: range).clamped(to: offsets)
        guard !added.isEmpty, header.recordCount == batch.count, header.deleteHorizon == nil else { return }
        // The checksum does not cover the base offset. A product with an odd number loses none of its bits.
        let hash = (Int64(header.checksum) + 1) &* ((header.baseOffset &* 0x2545_F491_4F6C_DD1D) << 1 | 1)
        for index in indices(of: added) {
            let count = Int64(added.clamped(to: self.range(ofPart: index)).count)
            parts[index].sum &+= hash &* count
            parts[index].count &+= count
        }
    }

    private func indices(of range: Range<Int64>) -> ClosedRange<Int> {
        let first = offsets.lowerBound >> shift
        return Int(range.lowerBound >> shift - first)...Int((range.upperBound - 1) >> shift - first)
    }

    private func range(ofPart index: Int) -> Range<Int64> {
        let start = (offsets.lowerBound >> shift + Int64(index)) << shift
        let end = start + min(1 << shift, offsets.upperBound - start)
        return max(start, offsets.lowerBound)..<end
    }
}
