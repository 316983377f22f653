import MartletBytes
import MartletRegistryProtocol
import MartletTextFormats

/// A key or a value of a fixed size, with its most significant byte first.
///
/// The numbers are those of Java's `ShortSerializer`, `IntegerSerializer`, `LongSerializer`, `FloatSerializer` and
/// `DoubleSerializer`. A `uuid` has 16 bytes. Java's `UUIDSerializer` writes text instead, which needs no format.
package enum BinaryFormat: String, CaseIterable, Sendable {
    case short, int, long, float, double, uuid

    private var byteCount: Int {
        switch self {
        case .short: 2
        case .int, .float: 4
        case .long, .double: 8
        case .uuid: 16
        }
    }

    /// Returns a number, or a string for a UUID, NaN and the infinities; nil if the bytes have another size.
    func decode(_ bytes: UnsafeRawBufferPointer) -> JSON? {
        guard bytes.count == byteCount else { return nil }
        func load<Number: FixedWidthInteger & BitwiseCopyable>(_: Number.Type, at offset: Int = 0) -> Number {
            Number(bigEndian: bytes.loadUnaligned(fromByteOffset: offset, as: Number.self))
        }
        switch self {
        case .short: return .integer(load(Int16.self))
        case .int: return .integer(load(Int32.self))
        case .long: return .integer(load(Int64.self))
        case .float: return Self.json(of: Float(bitPattern: load(UInt32.self)))
        case .double: return Self.json(of: Double(bitPattern: load(UInt64.self)))
        case .uuid: return .string(UUID(high: load(UInt64.self), low: load(UInt64.self, at: 8)).hyphenated)
        }
    }

    /// Returns the bytes for the text of a number or a UUID; nil if this format cannot hold it.
    func encode(text bytes: [UInt8]) -> [UInt8]? {
        let text = String(decoding: bytes, as: UTF8.self)
        switch self {
        case .short: return Int16(text)?.bigEndianBytes
        case .int: return Int32(text)?.bigEndianBytes
        case .long: return Int64(text)?.bigEndianBytes
        case .float: return Self.parse(text, as: Float.self)?.bitPattern.bigEndianBytes
        case .double: return Self.parse(text, as: Double.self)?.bitPattern.bigEndianBytes
        case .uuid: return UUID(hyphenated: text).map { $0.high.bigEndianBytes + $0.low.bigEndianBytes }
        }
    }

    /// JSON has no such numbers, so they get Java's names.
    private static func json(of number: some BinaryFloatingPoint) -> JSON {
        if number.isNaN { return .string("NaN") }
        if number.isInfinite { return .string(number < 0 ? "-Infinity" : "Infinity") }
        return .number("\(number)")
    }

    /// Refuses a number that is too large for the type, which Swift would make infinite.
    private static func parse<Number: BinaryFloatingPoint & LosslessStringConvertible>(
        _ text: String, as _: Number.Type
    ) -> Number? {
        guard let number = Number(text), !number.isInfinite || text.hasSuffix("Infinity") else { return nil }
        return number
    }
}

/// The formats of a topic's keys and values. A part without one is text, or names its schema.
package struct BinaryFormats: Equatable, Sendable {
    package let key: BinaryFormat?
    package let value: BinaryFormat?

    package init(key: BinaryFormat? = nil, value: BinaryFormat? = nil) {
        self.key = key
        self.value = value
    }

    subscript(part: RecordPart) -> BinaryFormat? { part == .key ? key : value }
}

extension FixedWidthInteger {
    fileprivate var bigEndianBytes: [UInt8] { withUnsafeBytes(of: bigEndian, Array.init) }
}
