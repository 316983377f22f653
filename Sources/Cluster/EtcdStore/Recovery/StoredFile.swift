import MartletBytes

/// The frame of the files that a recovery reads: a signature, a `StoredValue`, and the CRC-32C of that value.
enum StoredFile {
    static func encode(_ signature: String, _ fields: (inout ByteWriter) -> Void) -> [UInt8] {
        let value = StoredValue.encode(fields)
        return Array(signature.utf8) + value + checksum(of: value)
    }

    static func decode<Value>(
        _ bytes: [UInt8], _ signature: String, _ fields: (inout ByteCursor) throws(DecodeError) -> Value
    ) throws(StoredValueError) -> Value {
        guard bytes.starts(with: signature.utf8) else { throw .otherKindOfFile }
        let rest = bytes.dropFirst(signature.utf8.count)
        let value = Array(rest.dropLast(4))
        guard rest.suffix(4).elementsEqual(checksum(of: value)) else { throw .wrongChecksum }
        return try StoredValue.decode(value, fields)
    }

    private static func checksum(of value: [UInt8]) -> [UInt8] {
        var writer = ByteWriter()
        writer.write(StoredParts.checksum(value))
        return writer.bytes
    }
}

extension ByteWriter {
    mutating func writeSized(_ bytes: [UInt8]) {
        write(UInt32(bytes.count))
        write(bytes)
    }

    mutating func writeSized(_ text: String) { writeSized(Array(text.utf8)) }
}

extension ByteCursor {
    mutating func sizedBytes() throws(DecodeError) -> [UInt8] {
        let count = Int(try uint32())
        return [UInt8](try take(count))
    }

    mutating func sizedText() throws(DecodeError) -> String { String(decoding: try sizedBytes(), as: UTF8.self) }

    /// Reads a count, and that many elements. Each element takes at least one byte.
    mutating func list<Element>(
        of element: (inout ByteCursor) throws(DecodeError) -> Element
    ) throws(DecodeError) -> [Element] {
        var elements: [Element] = []
        for _ in 0..<(try uint32()) { elements.append(try element(&self)) }
        return elements
    }
}
