/// How a value is delimited (protobuf.dev/programming-guides/encoding).
enum WireType: UInt8 {
    case varint, fixed64, lengthDelimited, startGroup, endGroup, fixed32

    var description: String {
        switch self {
        case .varint: "a varint"
        case .fixed64: "a 64-bit value"
        case .lengthDelimited: "a length-delimited value"
        case .startGroup: "a group"
        case .endGroup: "the end of a group"
        case .fixed32: "a 32-bit value"
        }
    }
}

/// Why bytes are not a message.
struct WireError: Error {
    let problem: String
    /// The names of the fields around the place, the innermost first.
    var fields: [String] = []

    init(_ problem: String) { self.problem = problem }
}

/// Reads Protobuf's wire format from memory that outlives the reader.
struct WireReader {
    private let bytes: UnsafeRawBufferPointer
    private var position = 0

    init(_ bytes: UnsafeRawBufferPointer) { self.bytes = bytes }

    var isAtEnd: Bool { position == bytes.count }

    mutating func varint() throws(WireError) -> UInt64 {
        var value: UInt64 = 0
        var shift: UInt64 = 0
        while shift < 64 {
            guard !isAtEnd else { throw WireError("the data ends where a varint should go on") }
            let byte = bytes[position]
            position += 1
            value |= UInt64(byte & 0x7f) &<< shift
            if byte < 0x80 { return value }
            shift += 7
        }
        throw WireError("a varint is longer than 10 bytes")
    }

    mutating func tag() throws(WireError) -> (number: Int, type: WireType) {
        let tag = try shortVarint()
        guard tag >= 8 else { throw WireError("0 is not a field number") }
        guard let type = WireType(rawValue: UInt8(tag & 7)) else { throw WireError("\(tag & 7) is not a wire type") }
        return (tag >> 3, type)
    }

    mutating func lengthDelimited() throws(WireError) -> UnsafeRawBufferPointer { try readBytes(shortVarint()) }

    /// Skips the value behind a tag. The tags of a group have none.
    mutating func skip(_ type: WireType) throws(WireError) {
        switch type {
        case .varint: _ = try varint()
        case .fixed64: _ = try readBytes(8)
        case .fixed32: _ = try readBytes(4)
        case .lengthDelimited: _ = try lengthDelimited()
        case .startGroup, .endGroup: break
        }
    }

    private mutating func shortVarint() throws(WireError) -> Int {
        let start = position
        let value = try varint()
        guard position - start <= 5, value <= UInt32.max else { throw WireError("a tag or length exceeds 32 bits") }
        return Int(value)
    }

    private mutating func readBytes(_ count: Int) throws(WireError) -> UnsafeRawBufferPointer {
        let left = bytes.count - position
        guard count <= left else { throw WireError("expected \(count) bytes, found \(left)") }
        position += count
        return UnsafeRawBufferPointer(rebasing: bytes[position - count..<position])
    }
}
