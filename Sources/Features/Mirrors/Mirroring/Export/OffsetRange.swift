import MartletBytes

/// Consecutive records without a gap, both at the source and in the target.
public struct OffsetRange: Equatable {
    /// No offset of a table is larger, so that sums cannot overflow.
    public static let largestOffset = Int64.max / 4

    /// The first record's offset at the source.
    public let source: Int64
    /// The first record's offset in the target.
    public let target: Int64
    public internal(set) var count: Int64

    public var sourceEnd: Int64 { source + count }
    public var targetEnd: Int64 { target + count }
}

/// Ranges in their order, packed: each as its distances from the one before, and its count.
struct RangePage {
    let bytes: [UInt8]
    let last: OffsetRange

    init(_ ranges: [OffsetRange], last: OffsetRange) {
        var writer = ByteWriter()
        writer.write(ranges: ranges)
        bytes = writer.bytes
        self.last = last
    }

    init(stored bytes: [UInt8]) throws(DecodeError) {
        guard let last = RangePage.unpack(bytes)?.last else { throw .invalidNumber }
        self.bytes = bytes
        self.last = last
    }

    var ranges: [OffsetRange] { RangePage.unpack(bytes) ?? [] }

    private static func unpack(_ bytes: [UInt8]) -> [OffsetRange]? {
        bytes.withUnsafeBytes {
            var cursor = ByteCursor($0)
            return try? cursor.ranges()
        }
    }
}

extension ByteWriter {
    mutating func write(ranges: [OffsetRange]) {
        var before = OffsetRange(source: 0, target: 0, count: 0)
        for range in ranges {
            writeVarlong(range.source - before.sourceEnd)
            writeVarlong(range.target - before.targetEnd)
            writeVarlong(range.count)
            before = range
        }
    }
}

extension ByteCursor {
    mutating func offset() throws(DecodeError) -> Int64 {
        let number = try varlong()
        guard (0...OffsetRange.largestOffset).contains(number) else { throw .invalidNumber }
        return number
    }

    /// Reads all that is left.
    mutating func ranges() throws(DecodeError) -> [OffsetRange] {
        var ranges = [OffsetRange]()
        var before = OffsetRange(source: 0, target: 0, count: 0)
        while remaining > 0 {
            before = try OffsetRange(
                source: before.sourceEnd + offset(), target: before.targetEnd + offset(), count: offset())
            guard max(before.sourceEnd, before.targetEnd) <= OffsetRange.largestOffset else { throw .invalidNumber }
            ranges.append(before)
        }
        return ranges
    }
}
