import MartletBytes
import MartletClientTelemetry
import MartletRecords

/// Writes OTLP's messages.
enum OTLP {
    enum Number {
        case double(Double)
        case integer(Int64)
    }

    static func varint(_ value: Int) -> [UInt8] {
        value < 0x80 ? [UInt8(value)] : [UInt8(value & 0x7F) | 0x80] + varint(value >> 7)
    }

    static func field(_ number: Int, _ bytes: [UInt8]) -> [UInt8] {
        varint(number << 3 | 2) + varint(bytes.count) + bytes
    }

    static func label(_ key: String, text: String) -> [UInt8] { label(key, anyValue: field(1, Array(text.utf8))) }

    static func label(_ key: String, integer: Int) -> [UInt8] { label(key, anyValue: [3 << 3] + varint(integer)) }

    private static func label(_ key: String, anyValue: [UInt8]) -> [UInt8] {
        field(7, field(1, Array(key.utf8)) + field(2, anyValue))
    }

    /// - Parameter name: without the standard prefix.
    static func gauge(_ name: String, _ value: Number, labels: [UInt8] = []) -> [UInt8] {
        metric(name, data: field(5, point(value, labels: labels)))
    }

    static func deltaSum(_ name: String, _ value: Number, labels: [UInt8] = []) -> [UInt8] {
        metric(name, data: field(7, point(value, labels: labels) + [2 << 3, 1]))
    }

    /// Each metric has a resource of its own, as in Java's pushes.
    private static func metric(_ name: String, data: [UInt8]) -> [UInt8] {
        let metric = field(1, Array("org.apache.kafka.\(name)".utf8)) + data
        return field(1, field(2, field(2, metric)))
    }

    private static func point(_ value: Number, labels: [UInt8]) -> [UInt8] {
        switch value {
        case .double(let number): field(1, [4 << 3 | 1] + fixed64(number.bitPattern) + labels)
        case .integer(let number): field(1, [6 << 3 | 1] + fixed64(UInt64(bitPattern: number)) + labels)
        }
    }

    private static func fixed64(_ bits: UInt64) -> [UInt8] { withUnsafeBytes(of: bits.littleEndian, Array.init) }
}

func compressed(_ payload: [UInt8], with compression: Compression) -> [UInt8] {
    var writer = ByteWriter(capacity: 0)
    payload.withUnsafeBytes {
        CodecScratch().compress($0, compression, level: compression.defaultLevel, into: &writer)
    }
    return writer.withUnsafeBytes { Array($0) }
}

func makeClient(_ clientID: String = "shop", number: UInt64 = 1, user: String = "User:ann") -> ClientInstance {
    ClientInstance(
        id: UUID(high: 1, low: number), clientID: clientID, software: "kgo 1.21.5", principal: user, host: "10.0.0.7",
        port: 4_000)
}
