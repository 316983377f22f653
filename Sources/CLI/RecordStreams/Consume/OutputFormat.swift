import MartletArgumentParsing
import MartletBytes
import MartletKafkaClientCore
import MartletPlainText
import MartletRecords
import MartletRegistryProtocol
import MartletSchemaRegistry
import MartletTextFormats
import MartletTopicRecords

/// The format in which records are printed.
package enum OutputFormat {
    /// The value and a line end. With a separator, the key and the separator come first.
    case text(keySeparator: [UInt8]?)
    /// Only the values, without anything between them.
    case raw
    /// One JSON object per line, in the format that `martlet produce --json` reads.
    case json
    case template(OutputTemplate)

    /// Appends a record.
    ///
    /// - Parameter isForTerminal: whether the output goes to a terminal.
    func append(
        _ record: ConsumedRecord, _ partition: TopicPartition, _ decoded: DecodedParts, null: [UInt8],
        isForTerminal: Bool, to output: inout [UInt8]
    ) {
        switch self {
        case .text(let separator):
            if let separator {
                output.append(decoded[.key], or: record.key, null: null)
                output.append(contentsOf: separator)
            }
            output.append(decoded[.value], or: record.value, null: null)
            output.append(UInt8(ascii: "\n"))
        case .raw:
            output.append(decoded[.value], or: record.value, null: [])
        case .json:
            output.appendJSON(record, partition, decoded)
            output.append(UInt8(ascii: "\n"))
        case .template(let template):
            template.append(record, partition, decoded, null: null, isForTerminal: isForTerminal, to: &output)
        }
    }
}

/// Text with fields in braces: `{partition} {offset}: {value}`.
package struct OutputTemplate: ExpressibleByArgument {
    enum Field: String, CaseIterable {
        case topic, partition, offset, timestamp, time, key, value, headers
    }

    private enum Part {
        case text([UInt8])
        case field(Field)
    }

    package let argumentText: String
    private var parts: [Part] = []

    package init(argument: String) throws(InvalidArgument) {
        argumentText = argument
        var rest = argument[...]
        while let brace = rest.firstIndex(where: { $0 == "{" || $0 == "}" }) {
            parts.append(.text(unescaped(String(rest[..<brace]))))
            let after = rest.index(after: brace)
            if after < rest.endIndex, rest[after] == rest[brace] {
                parts.append(.text(Array(String(rest[brace]).utf8)))
                rest = rest[rest.index(after: after)...]
                continue
            }
            guard rest[brace] == "{", let close = rest[after...].firstIndex(of: "}") else {
                throw InvalidArgument("has an unpaired brace; write {{ or }} for a brace in the text")
            }
            let name = String(rest[after..<close])
            guard let field = Field(rawValue: name) else {
                let fields = Field.allCases.map { "{\($0.rawValue)}" }.joined(separator: " ")
                throw InvalidArgument("has {\(name)}; there are \(fields)")
            }
            parts.append(.field(field))
            rest = rest[rest.index(after: close)...]
        }
        parts.append(.text(unescaped(String(rest))))
    }

    /// Appends a record and a line end. The template's own text may have colours.
    func append(
        _ record: ConsumedRecord, _ partition: TopicPartition, _ decoded: DecodedParts, null: [UInt8],
        isForTerminal: Bool, to output: inout [UInt8]
    ) {
        for part in parts {
            switch part {
            case .text(let bytes) where isForTerminal: output += bytes.replacing([0x1B], with: Style.escape.utf8)
            case .text(let bytes): output.append(contentsOf: bytes)
            case .field(.topic): output.append(contentsOf: partition.topic.utf8)
            case .field(.partition): output.append(contentsOf: "\(partition.partition)".utf8)
            case .field(.offset): output.append(contentsOf: "\(record.offset)".utf8)
            case .field(.timestamp): output.append(contentsOf: "\(record.timestamp)".utf8)
            case .field(.time): output.append(contentsOf: Instant.text(record.timestamp).utf8)
            case .field(.key): output.append(decoded[.key], or: record.key, null: null)
            case .field(.value): output.append(decoded[.value], or: record.value, null: null)
            case .field(.headers): output.append(headers: record.headers, null: null)
            }
        }
        output.append(UInt8(ascii: "\n"))
    }
}

extension [UInt8] {
    mutating func append(bytes: UnsafeRawBufferPointer?, null: [UInt8]) {
        if let bytes { append(contentsOf: bytes) } else { append(contentsOf: null) }
    }

    fileprivate mutating func append(_ decoded: DecodedPart?, or bytes: UnsafeRawBufferPointer?, null: [UInt8]) {
        if let decoded { appendJSON(value: decoded.json) } else { append(bytes: bytes, null: null) }
    }

    fileprivate mutating func append(headers: RecordHeaders, null: [UInt8]) {
        for (index, header) in headers.enumerated() {
            if index > 0 { append(UInt8(ascii: ",")) }
            append(contentsOf: header.key)
            append(UInt8(ascii: "="))
            append(bytes: header.value, null: null)
        }
    }
}

/// Replaces the escape sequences `\t`, `\n`, `\r`, `\0` and `\\` in `text`.
package func unescaped(_ text: String) -> [UInt8] {
    var bytes: [UInt8] = []
    var isEscaped = false
    for byte in text.utf8 {
        if isEscaped {
            isEscaped = false
            switch byte {
            case UInt8(ascii: "t"): bytes.append(9)
            case UInt8(ascii: "n"): bytes.append(10)
            case UInt8(ascii: "r"): bytes.append(13)
            case UInt8(ascii: "0"): bytes.append(0)
            case UInt8(ascii: "\\"): bytes.append(byte)
            default: bytes += [UInt8(ascii: "\\"), byte]
            }
        } else if byte == UInt8(ascii: "\\") {
            isEscaped = true
        } else {
            bytes.append(byte)
        }
    }
    if isEscaped { bytes.append(UInt8(ascii: "\\")) }
    return bytes
}
