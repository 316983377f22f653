import MartletAvroSchemas
import MartletJSONSchemas
import MartletProtobufSchemas
import MartletRegistryProtocol
import MartletSchemaCore

extension SchemaType {
    /// Parses a schema. For Protobuf this waits for another process, so it is not for an event loop that serves clients.
    ///
    /// - Parameter dependencies: all that the schema refers to, directly or not, each after those that it needs.
    /// - Throws: `SchemaError` if the text is not a valid schema of this type.
    public func parse(_ text: String, dependencies: [SchemaDependency]) throws(SchemaError) -> any ParsedSchema {
        switch self {
        case .avro: try AvroSchema(text, dependencies: dependencies)
        case .json: try JSONSchema(text, dependencies: dependencies)
        case .protobuf: try ProtobufSchema(text, dependencies: dependencies)
        }
    }
}
