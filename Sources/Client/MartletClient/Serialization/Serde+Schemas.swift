import AvroSchemas
public import FoundationEssentials
import JSONSchemas
import RegistryProtocol
import SchemaCore
import TextFormats

extension Serde where Value: Codable {
    /// Avro in Confluent's framing, under the subject `TOPIC-key` or `TOPIC-value`. <doc:Serialization> has the table of types.
    ///
    /// Records are read by the schema that they name, with the defaults and aliases of `schema`.
    ///
    /// - Throws: `invalidArgument` if `schema` is not an Avro schema.
    public static func avro(_: Value.Type, schema: String, registry: SchemaRegistryClient) throws -> Self {
        let own = try parsed(schema, by: AvroSchema.init)
        let (encoder, decoder) = (JSONEncoder.avro(), JSONDecoder.avro())
        return Self { value, context in
            let payload = try own.encode(codable: JSON(Array(encoder.encode(value))))
            return try await registry.prefix(for: own.canonicalText, .avro, subject: context.subject) + payload
        } decode: { bytes, context in
            let (identifier, payload) = try context.unframe(bytes)
            let writer = try await registry.avroSchema(identifier, subject: context.subject)
            return try decoder.decode(
                Value.self, from: Data(payload.withUnsafeBytes { try own.codable($0, writer: writer) }.serialized))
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
        return Self { value, context in
            let payload = try await json.serialize(value, context) ?? []
            try payload.withUnsafeBytes { try own.validate($0, messageIndexes: []) }
            return try await registry.prefix(for: own.canonicalText, .json, subject: context.subject) + payload
        } decode: { bytes, context in
            try await json.deserialize(context.unframe(bytes).payload, context)
        }
    }
}

private func parsed<Schema>(_ text: String, by parse: (String, [SchemaDependency]) throws -> Schema) throws(KafkaError)
    -> Schema
{
    do { return try parse(text, []) } catch { throw KafkaError(.invalidArgument, "the schema is invalid: \(error)") }
}

extension SerdeContext {
    var part: RecordPart { isKey ? .key : .value }

    fileprivate var subject: String { part.subject(ofTopic: topic) }

    fileprivate func unframe(_ bytes: [UInt8]) throws -> (identifier: SchemaIdentifier, payload: [UInt8]) {
        let header = headers.last { $0.key == part.header }?.value
        return try bytes.withUnsafeBytes { bytes in
            try (header ?? []).withUnsafeBytes {
                let framed = try FramedPayload(bytes, part, header: header == nil ? nil : $0)
                return (framed.identifier, Array(try framed.contents(as: .avro).payload))
            }
        }
    }
}
