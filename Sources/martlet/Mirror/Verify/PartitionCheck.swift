import Bytes
import KafkaClientCore
import Mirroring

/// The comparison of one partition: what is left to read on each side, and the source's offsets of the copy's records.
final class PartitionCheck {
    typealias Side = RecordComparison.Side
    typealias Log = (bounds: Range<Int64>, isCompacted: Bool)

    let copy: VerificationPlan.Copy
    /// The source's offsets that are compared.
    let offsets: Range<Int64>
    /// In each side's own offsets; a side that was read is not in it.
    private(set) var rest: [Side: Range<Int64>] = [:]
    private(set) var comparison: RecordComparison
    /// The table's range that was used last.
    private var range: OffsetRange?

    init(_ copy: VerificationPlan.Copy, source: Log, target: Log) {
        self.copy = copy
        let end = copy.end ?? target.bounds.upperBound
        offsets = min(copy.table?.knownFrom ?? 0, end)..<end
        let targetEnd = copy.table?.targetEnd ?? end
        let copied = min(copy.table?.translate(offsets.lowerBound) ?? 0, targetEnd)..<targetEnd
        func atSource(_ offset: Int64) -> Int64 { copy.table?.sourceOffset(from: offset) ?? offset }
        comparison = RecordComparison(
            source: .init(
                start: source.bounds.lowerBound, end: source.bounds.upperBound, isCompacted: source.isCompacted),
            copy: .init(
                start: target.bounds.lowerBound > copied.lowerBound ? atSource(target.bounds.lowerBound) : 0,
                end: atSource(target.bounds.upperBound), isCompacted: target.isCompacted, gaps: copy.gaps))
        rest = [.source: source.bounds.clamped(to: offsets), .copy: target.bounds.clamped(to: copied)]
        for side in Side.allCases { advance(side, to: 0) }
    }

    func partition(_ side: Side) -> TopicPartition { side == .source ? copy.source : copy.name }

    func take(_ record: ConsumedRecord, from side: Side) {
        guard rest[side]?.contains(record.offset) == true else { return }
        var offset = record.offset
        if side == .copy, let table = copy.table {
            if offset >= range?.targetEnd ?? 0 { range = table.range(fromTarget: offset) }
            guard let range, range.target <= offset else {
                return comparison.noteDifference(
                    at: table.sourceOffset(from: offset),
                    "follows a record that the mirror has not written, at offset \(record.offset) of the copy")
            }
            offset += range.source - range.target
        }
        let digest = RecordDigest(
            timestamp: record.timestamp, key: record.key, value: record.value, headers: record.headers)
        comparison.take(digest, at: offset, from: side)
    }

    func advance(_ side: Side, to position: Int64) {
        guard let left = rest[side]?.clamped(to: position..<Int64.max) else { return }
        rest[side] = left.isEmpty ? nil : left
        comparison.advance(side, to: left.isEmpty ? .max : sourceOffset(left.lowerBound, of: side))
    }

    /// Retention has moved the start of a side.
    func restart(_ side: Side, at start: Int64) {
        comparison.restart(side, at: sourceOffset(start, of: side))
        advance(side, to: start)
    }

    private func sourceOffset(_ offset: Int64, of side: Side) -> Int64 {
        side == .copy ? copy.table?.sourceOffset(from: offset) ?? offset : offset
    }
}

extension OffsetTable {
    /// The source's offset of the first copied record at or behind this offset of the copy.
    fileprivate func sourceOffset(from offset: Int64) -> Int64 {
        range(fromTarget: offset).map { $0.source + max(offset - $0.target, 0) } ?? position
    }
}
