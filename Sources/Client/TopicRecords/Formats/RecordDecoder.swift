import MartletBytes
import MartletKafkaClientCore
import MartletRegistryProtocol
import MartletSchemaCore
import MartletSchemaRegistry
import MartletTextFormats

/// A key or a value as JSON.
package struct DecodedPart {
    enum Encoding {
        /// - Parameter message: the full name of the Protobuf message; nil for other schemas.
        case schema(SchemaIdentifier, message: String?)
        case format(BinaryFormat)
    }

    package let json: JSON
    let encoding: Encoding
    /// The schema that has decoded it; nil for a format.
    var decodedBy: (type: SchemaType, schema: any ParsedSchema)?
}

package typealias DecodedParts = [RecordPart: DecodedPart]

/// Decodes keys and values by the formats that the user has chosen, or else by the schemas that they name.
package struct RecordDecoder {
    /// nil if schemas are not used.
    package let schemas: SchemaDecoder?
    let formats: BinaryFormats

    package init(schemas: SchemaDecoder? = nil, formats: BinaryFormats = BinaryFormats()) {
        self.schemas = schemas
        self.formats = formats
    }

    /// Whether every record stays as it is.
    package var decodesNothing: Bool { schemas == nil && formats == BinaryFormats() }

    /// Leaves out a part that does not fit its format or schema, or has neither. Returns nil if the registry has failed.
    package func decode(_ record: ConsumedRecord, of partition: TopicPartition) -> DecodedParts? {
        var parts = DecodedParts()
        if let key = decode(.key, of: record, in: partition) { parts[.key] = key }
        if let value = decode(.value, of: record, in: partition) { parts[.value] = value }
        return schemas?.failure == nil ? parts : nil
    }

    /// - Parameter forFilter: see `SchemaDecoder.decode`.
    @inline(__always)
    func decode(_ part: RecordPart, of record: ConsumedRecord, in partition: TopicPartition, forFilter: Bool = false)
        -> DecodedPart?
    {
        // A format excludes schemas, since a large `long` begins with the same bytes as a schema's id.
        guard let format = formats[part] else {
            return schemas?.decode(part, of: record, in: partition, forFilter: forFilter)
        }
        guard let bytes = part == .key ? record.key : record.value, let json = format.decode(bytes) else { return nil }
        return DecodedPart(json: json, encoding: .format(format))
    }
}
