import MartletBytes

/// One field of a message in the wire format of Protocol Buffers.
struct ProtobufField {
    enum Value {
        case varint(UInt64)
        case fixed64(UInt64)
        /// A string or a message, which stays in the input.
        case bytes(UnsafeRawBufferPointer)
        /// OTLP's metrics have no such field that is of interest.
        case fixed32
    }

    let number: UInt64
    let value: Value

    /// Calls `body` with each field of a message, in their order.
    static func forEach(in message: UnsafeRawBufferPointer, _ body: (ProtobufField) throws -> Void) throws {
        var cursor = ByteCursor(message)
        while cursor.remaining > 0 { try body(ProtobufField(from: &cursor)) }
    }

    /// Calls `body` with each element of a repeated field of messages.
    static func forEachMessage(
        numbered number: UInt64, in message: UnsafeRawBufferPointer, _ body: (UnsafeRawBufferPointer) throws -> Void
    ) throws {
        try forEach(in: message) { field in
            if field.number == number, case .bytes(let element) = field.value { try body(element) }
        }
    }

    private init(from cursor: inout ByteCursor) throws {
        let tag = try Self.varint(from: &cursor)
        number = tag >> 3
        guard number > 0 else { throw OTLPError.malformed }
        switch tag & 7 {
        case 0:
            value = .varint(try Self.varint(from: &cursor))
        case 1:
            value = .fixed64(try cursor.uint64().byteSwapped)
        case 2:
            let length = Int(clamping: try Self.varint(from: &cursor))
            value = .bytes(try cursor.take(length))
        case 5:
            try cursor.skip(4)
            value = .fixed32
        default:
            throw OTLPError.malformed
        }
    }

    private static func varint(from cursor: inout ByteCursor) throws -> UInt64 {
        var value: UInt64 = 0
        for shift in stride(from: 0, to: 64, by: 7) {
            let byte = try cursor.uint8()
            value |= UInt64(byte & 0x7F) << shift
            if byte < 0x80 { return value }
        }
        throw OTLPError.malformed
    }
}
