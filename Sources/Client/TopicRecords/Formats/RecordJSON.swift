import MartletBytes
import MartletKafkaClientCore
import MartletRecords
import MartletRegistryProtocol
import MartletSchemaRegistry
import MartletTextFormats

extension [UInt8] {
    /// Appends a record as the JSON object that `RecordParser` reads.
    ///
    /// - Parameter asBase64: whether text is written as base64, too.
    package mutating func appendJSON(
        _ record: ConsumedRecord, _ partition: TopicPartition, _ decoded: DecodedParts, asBase64: Bool = false
    ) {
        append(contentsOf: "{\"topic\":".utf8)
        appendJSON(partition.topic.utf8)
        let numbers =
            ",\"partition\":\(partition.partition),\"offset\":\(record.offset),\"timestamp\":\(record.timestamp)"
        append(contentsOf: numbers.utf8)
        finishJSON(key: record.key, value: record.value, headers: record.headers, decoded, asBase64: asBase64)
    }

    /// Appends the last members of a record's object, and closes it.
    package mutating func finishJSON(
        key: UnsafeRawBufferPointer?, value: UnsafeRawBufferPointer?, headers: RecordHeaders,
        _ decoded: DecodedParts = [:], asBase64: Bool = false
    ) {
        appendJSON(part: .key, key, decoded: decoded[.key], headers: headers, asBase64: asBase64)
        appendJSON(part: .value, value, decoded: decoded[.value], headers: headers, asBase64: asBase64)
        append(contentsOf: ",\"headers\":[".utf8)
        for (index, header) in headers.enumerated() {
            append(contentsOf: (index > 0 ? ",{\"key\":" : "{\"key\":").utf8)
            let name = String(decoding: header.key, as: UTF8.self)
            appendJSON(name.utf8)
            if !name.utf8.elementsEqual(header.key) { appendJSON(original: header.key, of: .key) }
            appendJSON(member: "value", header.value, asBase64: asBase64)
            append(UInt8(ascii: "}"))
        }
        append(contentsOf: "]}".utf8)
    }

    /// Appends the members for a key or a value.
    private mutating func appendJSON(
        part: RecordPart, _ bytes: UnsafeRawBufferPointer?, decoded: DecodedPart?, headers: RecordHeaders,
        asBase64: Bool
    ) {
        guard let decoded, let bytes else { return appendJSON(member: part.rawValue, bytes, asBase64: asBase64) }
        let framed = try? FramedPayload(bytes, part, headers: headers)
        append(contentsOf: ",\"\(part.rawValue)\":\(decoded.json)".utf8)
        appendJSON(decoded.encoding, ofMember: part.rawValue, isInHeader: framed?.isNamedInHeader == true)
        if decoded.needsOriginal(bytes, as: part, framed: framed) { appendJSON(original: bytes, of: part) }
    }

    private mutating func appendJSON(original bytes: UnsafeRawBufferPointer, of part: RecordPart) {
        append(contentsOf: ",\"\(part.originalMember)\":\"\(Base64.encode(bytes))\"".utf8)
    }

    /// Appends a further member. Bytes that are valid UTF-8 become a string, others become base64 under the name with
    /// `Base64` appended.
    private mutating func appendJSON(member name: String, _ bytes: UnsafeRawBufferPointer?, asBase64: Bool) {
        guard let bytes else { return append(contentsOf: ",\"\(name)\":null".utf8) }
        if !asBase64, String(validating: bytes, as: UTF8.self) != nil {
            append(contentsOf: ",\"\(name)\":".utf8)
            appendJSON(bytes)
        } else {
            append(contentsOf: ",\"\(name)Base64\":\"\(Base64.encode(bytes))\"".utf8)
        }
    }

    /// Appends the members that say how a key or a value is encoded again.
    private mutating func appendJSON(_ encoding: DecodedPart.Encoding, ofMember name: String, isInHeader: Bool) {
        switch encoding {
        case .format(let format):
            append(contentsOf: ",\"\(name)Format\":\"\(format.rawValue)\"".utf8)
        case .schema(let schema, let message):
            let framing = SchemaFraming(identifier: schema, isInHeader: isInHeader)
            append(contentsOf: ",\"\(name)Schema\":\"\(framing)\"".utf8)
            guard let message else { return }
            append(contentsOf: ",\"\(name)Message\":".utf8)
            appendJSON(message.utf8)
        }
    }
}

extension [UInt8] {
    /// Appends what became of produced records, as an array of objects. A tree of `JSON` would cost as much as their parsing.
    package mutating func appendJSON(_ outcomes: [Result<RecordMetadata, ClientError>]) {
        let names = ["{\"partition\":", ",\"offset\":", ",\"timestamp\":"].map { [UInt8]($0.utf8) }
        reserveCapacity(count + 64 * outcomes.count)
        append(UInt8(ascii: "["))
        for (outcomeIndex, outcome) in outcomes.enumerated() {
            if outcomeIndex > 0 { append(UInt8(ascii: ",")) }
            switch outcome {
            case .failure(let error):
                appendJSON(value: JSON(members: ["error": .string(error.message), "inDoubt": .bool(error.isInDoubt)]))
            case .success(let record):
                append(names[0], decimal: Int64(record.partition.partition))
                append(names[1], decimal: record.offset)
                append(names[2], decimal: record.timestamp)
                append(UInt8(ascii: "}"))
            }
        }
        append(UInt8(ascii: "]"))
    }

    private mutating func append(_ name: [UInt8], decimal number: Int64) {
        self += name
        if number < 0 { append(UInt8(ascii: "-")) }
        let start = count
        var rest = number.magnitude
        repeat {
            append(UInt8(ascii: "0") + UInt8(rest % 10))
            rest /= 10
        } while rest > 0
        withUnsafeMutableBufferPointer { $0[start...].reverse() }
    }
}
