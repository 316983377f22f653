import ProtobufSchemas
import RegistryProtocol
import SchemaClient
import SchemaCore
import SchemaRegistry
import TextFormats

/// Turns JSON that a person wrote into a key or a value, as a serializer with the same schema would write it.
package struct SchemaEncoder: Sendable {
    private let title: String
    private let schema: any ParsedSchema
    private var messageIndexes: [Int] = []
    private let prefix: [UInt8]

    /// - Parameter message: the name of a Protobuf message; nil for the file's first one.
    package init(subject: String, version: String, message: String?, _ client: RegistryClient) throws {
        try self.init(client.schema(subject, version), message: message, client)
    }

    package init(_ registered: RegisteredSchema, message: String? = nil, _ client: RegistryClient) throws {
        title = registered.title
        schema = try client.parse(registered.content, of: registered.subject, by: registered.content.type.parse)
        if let message {
            guard let indexes = (schema as? ProtobufSchema)?.messageIndexes(ofMessage: message) else {
                throw SchemaFailure("\(title) has no Protobuf message \(message)")
            }
            messageIndexes = indexes
        } else if registered.content.type == .protobuf {
            messageIndexes = [0]
        }
        prefix = FramedPayload.prefix(id: registered.id, messageIndexes: messageIndexes)
    }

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

    func encode(_ value: JSON, as part: RecordPart) throws(PayloadError) -> [UInt8] {
        do {
            return prefix + (try schema.encode(value, messageIndexes: messageIndexes))
        } catch {
            throw PayloadError("the \(part) does not fit \(title): \(error)")
        }
    }
}
