import MartletProtobufSchemas
import MartletRegistryProtocol
import MartletSchemaClient
import MartletSchemaCore
import MartletSchemaRegistry
import MartletTextFormats

/// Turns JSON that a person wrote into a key or a value, as a serializer with the same schema would write it.
package struct SchemaEncoder: Sendable {
    private let title: String
    private let schema: any ParsedSchema
    private let identifier: SchemaIdentifier
    /// The indexes of the Protobuf message that was chosen for all records.
    private var chosenMessage: [Int]?

    /// - Parameter message: the name of a Protobuf message; nil for the one that a record names, or else the file's first one.
    package init(subject: String, version: String, message: String?, _ client: RegistryClient) throws {
        try self.init(client.schema(subject, version), message: message, client)
    }

    package init(_ registered: RegisteredSchema, message: String? = nil, _ client: RegistryClient) throws {
        title = registered.title
        schema = try client.parse(registered.content, of: registered.subject, by: registered.content.type.parse)
        identifier = .id(registered.id)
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
        self.identifier = identifier
    }

    func writes(_ registered: RegisteredSchema) -> Bool { identifier == .id(registered.id) }

    /// A value that this encoder takes, or the reason why none was found.
    package func sample() -> SchemaSample { schema.sample(messageIndexes: chosenMessage ?? [0]) }

    /// - Parameter text: JSON, or a string without its quotes.
    package func encode(text: [UInt8], as part: RecordPart) throws(PayloadError) -> [UInt8] {
        do {
            return try encode(try JSON(text), as: part)
        } catch {
            if let string = String(validating: text, as: UTF8.self), let bytes = try? encode(.string(string), as: part)
            {
                return bytes
            }
            throw error as? PayloadError ?? PayloadError("the \(part) is not JSON: \(error)")
        }
    }

    /// - Parameter message: the Protobuf message that the record names. It means nothing to other schemas.
    func encode(_ value: JSON, as part: RecordPart, message: String? = nil) throws(PayloadError) -> [UInt8] {
        let indexes = try messageIndexes(forRecordNaming: message)
        do {
            let payload = try schema.encode(value, messageIndexes: indexes)
            return FramedPayload.prefix(identifier, messageIndexes: indexes) + payload
        } catch {
            throw PayloadError("the \(part) does not fit \(title): \(error)")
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
