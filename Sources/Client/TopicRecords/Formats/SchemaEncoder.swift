import MartletAvroSchemas
import MartletBytes
import MartletKafkaClientCore
import MartletProtobufSchemas
import MartletRecords
import MartletRegistryProtocol
import MartletSchemaClient
import MartletSchemaCore
import MartletSchemaRegistry
import MartletTextFormats

/// Turns JSON that a person wrote into a key or a value, as a serializer with the same schema would write it.
package struct SchemaEncoder: Sendable {
    /// What the JSON of a record says about the encoding of its key or its value.
    struct Origin {
        var framing: SchemaFraming?
        /// The name of a Protobuf message. It means nothing to other schemas.
        var message: String?
        /// The bytes that were read, if the JSON cannot reproduce them.
        var bytes: [UInt8]?
    }

    /// Decoding an original may take this many steps, and one more for each byte of the JSON that it has to match.
    private static let decodingSteps = 1 << 19

    private let title: String
    private let type: SchemaType
    private let schema: any ParsedSchema
    private let identifier: SchemaIdentifier
    /// For records that name their schemas by GUIDs. Older registries have none.
    private let guid: UUID?
    /// The indexes of the Protobuf message that was chosen for all records.
    private var chosenMessage: [Int]?

    /// - Parameter message: the name of a Protobuf message; nil for the one that a record names, or else the file's first one.
    package init(subject: String, version: String, message: String?, _ client: RegistryClient) throws {
        try self.init(client.schema(subject, version), message: message, client)
    }

    package init(_ registered: RegisteredSchema, message: String? = nil, _ client: RegistryClient) throws {
        title = registered.title
        schema = try client.parse(registered.content, of: registered.subject, by: registered.content.type.parse)
        type = registered.content.type
        identifier = .id(registered.id)
        guid = registered.guid
        if let message {
            do { chosenMessage = try indexes(ofMessage: message) } catch { throw SchemaFailure("\(error)") }
        }
    }

    /// An encoder for a schema of any subject.
    ///
    /// - Parameter subject: chooses the context of an id.
    init(identifier: SchemaIdentifier, subject: String, client: RegistryClient) throws {
        let response = try client.content(identifier, subject: subject)
        let content = try SchemaContent(response)
        title = "the schema with \(identifier)"
        schema = try client.parse(content, of: response["subject"]?.stringValue ?? subject, by: content.type.parse)
        type = content.type
        self.identifier = identifier
        guid = nil
    }

    func writes(_ registered: RegisteredSchema) -> Bool { identifier == .id(registered.id) }

    /// A value that this encoder takes, or the reason why none was found.
    package func sample() -> SchemaSample { schema.sample(messageIndexes: chosenMessage ?? [0]) }

    /// Returns the schema's id and the payload.
    ///
    /// - Parameter text: JSON, or a string without its quotes.
    package func encode(text: [UInt8], as part: RecordPart) throws(PayloadError) -> [UInt8] {
        var headers: [RecordHeader] = []
        return try encode(text: text, as: part, headers: &headers)
    }

    func encode(text: [UInt8], as part: RecordPart, headers: inout [RecordHeader]) throws(PayloadError) -> [UInt8] {
        let failure: PayloadError
        do {
            return try encode(try JSON(text), as: part, headers: &headers)
        } catch {
            failure = error as? PayloadError ?? PayloadError("the \(part) is not JSON: \(error)")
        }
        guard let string = String(validating: text, as: UTF8.self) else { throw failure }
        do { return try encode(.string(string), as: part, headers: &headers) } catch { throw failure }
    }

    /// Returns the bytes of a key or a value. The schema is named as before: by its id or its GUID, and in a header if
    /// `origin` says so or `headers` have one.
    ///
    /// - Parameter headers: those of the record. A schema header that would contradict the result is replaced or removed.
    func encode(_ value: JSON, as part: RecordPart, origin: Origin = Origin(), headers: inout [RecordHeader])
        throws(PayloadError) -> [UInt8]
    {
        let isSchemaHeader = { (header: RecordHeader) in part.header.utf8.elementsEqual(header.key) }
        let header = headers.last(where: isSchemaHeader)?.value
        let headerPrefix = header.flatMap { SchemaPrefix(of: $0, part: part, type: type) }
        let wasInHeader = origin.framing?.isInHeader == true
        var prefix = SchemaPrefix(
            identifier: identifier(like: origin.framing?.identifier ?? headerPrefix?.identifier),
            messageIndexes: try messageIndexes(forRecordNaming: origin.message))

        let payload: [UInt8]
        if let original = origin.bytes {
            let originalPrefix = wasInHeader ? nil : SchemaPrefix(of: original, part: part, type: type)
            if let originalPrefix, originalPrefix.namesSameMessage(as: prefix) { prefix = originalPrefix }
            payload = Array(original.dropFirst(originalPrefix?.bytes.count ?? 0))
            try checkOriginal(payload, equals: value, as: part, messageIndexes: prefix.messageIndexes)
        } else {
            do { payload = try schema.encode(value, messageIndexes: prefix.messageIndexes) } catch {
                throw PayloadError("the \(part) does not fit \(title): \(error)")
            }
            if let former = origin.framing?.identifier, former != prefix.identifier {
                try checkNumbers(of: value, areKeptIn: payload, as: part, messageIndexes: prefix.messageIndexes)
            }
        }

        if headerPrefix?.namesSameMessage(as: prefix) == true { return payload }
        if header != nil { headers.removeAll(where: isSchemaHeader) }
        guard wasInHeader || headerPrefix != nil else { return prefix.bytes + payload }
        headers.append(RecordHeader(key: part.header, value: prefix.bytes))
        return payload
    }

    private func checkOriginal(_ payload: [UInt8], equals value: JSON, as part: RecordPart, messageIndexes: [Int])
        throws(PayloadError)
    {
        // The texts are compared, because Swift calls strings equal that differ in their Unicode normalization.
        let text = value.serialized
        let decoded = decode(payload, expectedSize: text.count, messageIndexes: messageIndexes)
        guard decoded?.serialized == text else { throw PayloadError(part.refusalOfChangedOriginal) }
    }

    private func checkNumbers(of value: JSON, areKeptIn payload: [UInt8], as part: RecordPart, messageIndexes: [Int])
        throws(PayloadError)
    {
        guard let decoded = decode(payload, expectedSize: value.serialized.count, messageIndexes: messageIndexes) else {
            throw PayloadError("the \(part) cannot be read back with \(title), so it might change")
        }
        if let number = value.firstNumber(roundedIn: decoded) {
            throw PayloadError("\(title) would round the number \(number) in the \(part)")
        }
    }

    private func identifier(like former: SchemaIdentifier?) -> SchemaIdentifier {
        guard case .guid = former, let guid else { return identifier }
        return .guid(guid)
    }

    /// Returns nil if the payload does not fit, or would become much larger than `expectedSize` bytes of JSON.
    private func decode(_ payload: [UInt8], expectedSize: Int, messageIndexes: [Int]) -> JSON? {
        try? payload.withUnsafeBytes { bytes -> JSON in
            guard let avro = schema as? AvroSchema else {
                return try schema.decode(bytes, messageIndexes: messageIndexes)
            }
            return try avro.decode(bytes, within: Self.decodingSteps + expectedSize, namingBranches: true)
        }
    }

    private func messageIndexes(forRecordNaming message: String?) throws(PayloadError) -> [Int] {
        guard schema is ProtobufSchema else { return [] }
        if let chosenMessage { return chosenMessage }
        guard let message else { return [0] }
        return try indexes(ofMessage: message)
    }

    private func indexes(ofMessage name: String) throws(PayloadError) -> [Int] {
        guard let indexes = (schema as? ProtobufSchema)?.messageIndexes(ofMessage: name) else {
            throw PayloadError("\(title) has no Protobuf message \(name)")
        }
        return indexes
    }
}
