import MartletBytes
import MartletKafkaClientCore
import MartletKafkaToolSyntax
import MartletRecords

/// Turns a record into the line that Kafka's `DefaultMessageFormatter` prints (KIP-431).
struct MessageFormatter {
    /// In the order in which they are printed. The property `print.NAME` turns each on.
    private enum Field: String, CaseIterable {
        case timestamp, partition, offset, delivery, epoch, headers, key, value
    }

    private var fields: [Field] = []
    private let fieldSeparator: [UInt8]
    private let lineSeparator: [UInt8]
    private let headersSeparator: [UInt8]
    private let nullLiteral: [UInt8]
    private let keyDeserializer: Deserializer?
    private let valueDeserializer: Deserializer?
    private let headersDeserializer: Deserializer?

    init(taking properties: inout ToolProperties) throws(ToolError) {
        for field in Field.allCases {
            let isPrinted = properties.takeSwitch("print.\(field)") ?? (field == .value)
            if isPrinted { fields.append(field) }
        }
        fieldSeparator = properties.takeBytes("key.separator") ?? Array("\t".utf8)
        lineSeparator = properties.takeBytes("line.separator") ?? Array("\n".utf8)
        headersSeparator = properties.takeBytes("headers.separator") ?? Array(",".utf8)
        nullLiteral = properties.takeBytes("null.literal") ?? Array("null".utf8)
        keyDeserializer = try properties.take("key.deserializer").flatMap(Deserializer.init(className:))
        valueDeserializer = try properties.take("value.deserializer").flatMap(Deserializer.init(className:))
        headersDeserializer = try properties.take("headers.deserializer").flatMap(Deserializer.init(className:))
    }

    /// - Throws: if a deserializer cannot read its part of the record.
    func line(of record: ConsumedRecord, in partition: Int32) throws(ToolError) -> [UInt8] {
        var line: [UInt8] = []
        for field in fields {
            switch field {
            case .timestamp:
                let type = record.timestampType == .createTime ? "CreateTime" : "LogAppendTime"
                line += "\(type):\(record.timestamp)".utf8
            case .partition: line += "Partition:\(partition)".utf8
            case .offset: line += "Offset:\(record.offset)".utf8
            case .delivery: line += "Delivery:NOT_PRESENT".utf8
            case .epoch: line += "Epoch:\(record.leaderEpoch < 0 ? "NOT_PRESENT" : "\(record.leaderEpoch)")".utf8
            case .headers: line += try text(of: record.headers)
            case .key: line += try text(of: record.key, deserializer: keyDeserializer)
            case .value: line += try text(of: record.value, deserializer: valueDeserializer)
            }
            line += field == fields.last ? lineSeparator : fieldSeparator
        }
        return line
    }

    private func text(of headers: RecordHeaders) throws(ToolError) -> [UInt8] {
        guard !headers.isEmpty else { return Array("NO_HEADERS".utf8) }
        var pairs: [[UInt8]] = []
        for header in headers {
            let value = try text(of: header.value, deserializer: headersDeserializer)
            pairs.append(Array(header.key) + [UInt8(ascii: ":")] + value)
        }
        return Array(pairs.joined(separator: headersSeparator))
    }

    private func text(of bytes: UnsafeRawBufferPointer?, deserializer: Deserializer?) throws(ToolError) -> [UInt8] {
        guard let bytes else { return nullLiteral }
        guard let deserializer else { return Array(bytes) }
        return Array(try deserializer.text(of: bytes).utf8)
    }
}

/// The deserializers of Kafka's client whose results have a readable text.
private enum Deserializer: String, CaseIterable {
    case string = "String"
    case short = "Short"
    case integer = "Integer"
    case long = "Long"
    case float = "Float"
    case double = "Double"
    case boolean = "Boolean"
    case bytes = "Bytes"
    case uuid = "UUID"

    /// Nil if the name is empty.
    init?(className: String) throws(ToolError) {
        guard !className.isEmpty else { return nil }
        guard let known = Self.allCases.first(where: { $0.className == className }) else {
            let names = Self.allCases.map(\.rawValue).joined(separator: ", ")
            throw ToolError(
                "\(className) is not supported in Martlet's image, only Kafka's deserializers of \(names). "
                    + "'martlet consume --decode' reads records with schemas.")
        }
        self = known
    }

    private var className: String { "org.apache.kafka.common.serialization.\(rawValue)Deserializer" }

    func text(of bytes: UnsafeRawBufferPointer) throws(ToolError) -> String {
        switch self {
        case .string: String(decoding: bytes, as: UTF8.self)
        case .short: "\(try number(in: bytes, as: Int16.self))"
        case .integer: "\(try number(in: bytes, as: Int32.self))"
        case .long: "\(try number(in: bytes, as: Int64.self))"
        case .float: Float(bitPattern: try number(in: bytes, as: UInt32.self)).javaText
        case .double: Double(bitPattern: try number(in: bytes, as: UInt64.self)).javaText
        case .boolean:
            switch try number(in: bytes, as: UInt8.self) {
            case 0: "false"
            case 1: "true"
            default: throw ToolError("Unexpected byte received by BooleanDeserializer")
            }
        case .bytes: bytes.map(Self.escaped).joined()
        case .uuid:
            if let id = UUID(hyphenated: String(decoding: bytes, as: UTF8.self)) {
                id.hyphenated
            } else {
                throw ToolError("Error parsing data into UUID")
            }
        }
    }

    private static func escaped(_ byte: UInt8) -> String {
        let isPrintable = (UInt8(ascii: " ")...UInt8(ascii: "~")).contains(byte) && byte != UInt8(ascii: "\\")
        if isPrintable { return String(Unicode.Scalar(byte)) }
        return (byte < 0x10 ? "\\x0" : "\\x") + String(byte, radix: 16, uppercase: true)
    }

    private func number<Number: FixedWidthInteger & BitwiseCopyable>(
        in bytes: UnsafeRawBufferPointer, as _: Number.Type
    )
        throws(ToolError) -> Number
    {
        let size = MemoryLayout<Number>.size
        guard bytes.count == size else {
            throw ToolError("Size of data received by \(rawValue)Deserializer is not \(size)")
        }
        return Number(bigEndian: bytes.loadUnaligned(as: Number.self))
    }
}
