public import FoundationEssentials
import MartletAvroSchemas
public import MartletClient
import MartletJSONSchemas
import MartletRegistryProtocol
import MartletSchemaCore
import MartletTextFormats

extension Serde where Value: Codable {
    /// Avro in Confluent's framing, under the subject `TOPIC-key` or `TOPIC-value`. The module's overview has the table of types.
    ///
    /// Records are read by the schema that they name, with the defaults and aliases of `schema`.
    ///
    /// - Throws: `invalidArgument` if `schema` is not an Avro schema.
    public static func avro(_: Value.Type, schema: String, registry: SchemaRegistryClient) throws -> Self {
        let own = try parsed(schema, by: AvroSchema.init)
        let encoder = JSONEncoder.avro()
        let decoder = JSONDecoder.avro()
        return framed { value, context in
            let payload = try own.encode(codable: JSON(encoder.bytes(of: value, context: context)))
            let id = try await registry.id(of: own.canonicalText, type: .avro, subject: context.subject)
            return FramedPayload.prefix(id: id, messageIndexes: []) + payload
        } decode: { bytes, context in
            let (identifier, payload) = try context.unframe(bytes, as: .avro)
            let writer = try await registry.avroSchema(identifier, subject: context.subject)
            let json = try payload.withUnsafeBytes { try own.codable($0, writer: writer) }
            return try decoder.value(Value.self, from: json.serialized)
        }
    }

    /// JSON in Confluent's framing, under the subject `TOPIC-key` or `TOPIC-value`. What is written is validated against `schema`.
    ///
    /// - Throws: `invalidArgument` if `schema` is not a JSON Schema.
    public static func jsonSchema(
        _: Value.Type, schema: String, registry: SchemaRegistryClient, encoder: JSONEncoder? = nil,
        decoder: JSONDecoder? = nil
    ) throws -> Self {
        let own = try parsed(schema, by: JSONSchema.init)
        let json = json(Value.self, encoder: encoder, decoder: decoder)
        return framed { value, context in
            let payload = try await json.encode(value, context: context) ?? []
            try payload.withUnsafeBytes { try own.validate($0, messageIndexes: []) }
            let id = try await registry.id(of: own.canonicalText, type: .json, subject: context.subject)
            return FramedPayload.prefix(id: id, messageIndexes: []) + payload
        } decode: { bytes, context in
            try await json.decode(context.unframe(bytes, as: .json).payload, context: context)
        }
    }
}

extension Serde {
    /// Protocol Buffers in Confluent's framing, under the subject `TOPIC-key` or `TOPIC-value`.
    ///
    /// The two closures connect it to your library of Protocol Buffers. The registry checks the schema at the first record.
    /// Nothing checks the messages against it, unless the topic validates its records.
    ///
    /// In a key, the entries of each map are sorted. A message with a map whose keys are not all different in Swift does not decode.
    ///
    /// - Parameters:
    ///   - schema: the text of the `.proto` file. It may import only Google's and Confluent's well-known files.
    ///   - messageIndexes: which message of the file it is. `[1, 0]` is the first one that is nested in the second.
    ///   - registry: where the schema is registered.
    ///   - encode: returns the wire format of a message.
    ///   - decode: reads the wire format.
    /// - Throws: `invalidArgument` if `messageIndexes` is empty, or has a negative number.
    public static func protobuf(
        schema: String, messageIndexes: [Int] = [0], registry: SchemaRegistryClient,
        encode: @escaping @Sendable (Value) throws -> [UInt8], decode: @escaping @Sendable ([UInt8]) throws -> Value
    ) throws -> Self {
        try require(!messageIndexes.isEmpty, "messageIndexes must not be empty")
        try require(messageIndexes.allSatisfy { $0 >= 0 }, "messageIndexes must not be negative")
        let maps = ProtobufMaps(schema: schema, messageIndexes: messageIndexes)
        return framed { value, context in
            var payload = try encode(value)
            if context.isKey, let maps { payload = maps.sorted(payload) }
            let id = try await registry.id(of: schema, type: .protobuf, subject: context.subject)
            return FramedPayload.prefix(id: id, messageIndexes: messageIndexes) + payload
        } decode: { bytes, context in
            let payload = try context.unframe(bytes, as: .protobuf).payload
            try maps?.checkKeysDiffer(in: payload)
            return try decode(payload)
        }
    }

    /// A format that writes the id of its schema before each payload.
    private static func framed(
        encode: @escaping @Sendable (Value, SerdeContext) async throws -> [UInt8],
        decode: @escaping @Sendable ([UInt8], SerdeContext) async throws -> Value
    ) -> Self {
        var serde = Self(encode: encode, decode: decode)
        serde.schemaHeaders = (key: RecordPart.key.header, value: RecordPart.value.header)
        return serde
    }
}

private func parsed<Schema>(_ text: String, by parse: (String, [SchemaDependency]) throws -> Schema) throws(KafkaError)
    -> Schema
{
    do { return try parse(text, []) } catch { throw KafkaError(.invalidArgument, "the schema is invalid: \(error)") }
}

extension SerdeContext {
    private var part: RecordPart { isKey ? .key : .value }

    fileprivate var subject: String { part.subject(ofTopic: topic) }

    fileprivate func unframe(_ bytes: [UInt8], as type: SchemaType) throws -> (
        identifier: SchemaIdentifier, payload: [UInt8]
    ) {
        let header = headers.last { $0.key == part.header }?.value
        return try bytes.withUnsafeBytes { bytes in
            try (header ?? []).withUnsafeBytes {
                let framed = try FramedPayload(bytes, part, header: header == nil ? nil : $0)
                return (framed.identifier, Array(try framed.contents(as: type).payload))
            }
        }
    }
}
