import MartletRegistryProtocol

/// How a key or a value names its schema. The same payload with another framing is another key.
struct SchemaFraming: CustomStringConvertible {
    private static let headerSuffix = " in a header"

    let identifier: SchemaIdentifier
    /// Whether the identifier is in a header, and not before the payload.
    let isInHeader: Bool

    /// The text of `keySchema` and `valueSchema`, such as `id 7` or `id 7 in a header`.
    var description: String { identifier.description + (isInHeader ? Self.headerSuffix : "") }
}

extension SchemaFraming {
    /// Reads what `description` writes; nil for any other text.
    init?(description text: String) {
        let isInHeader = text.hasSuffix(Self.headerSuffix)
        let name = isInHeader ? String(text.dropLast(Self.headerSuffix.count)) : text
        guard let identifier = SchemaIdentifier(description: name) else { return nil }
        self.init(identifier: identifier, isInHeader: isInHeader)
    }
}

/// The bytes before a payload, or the value of a schema header.
struct SchemaPrefix {
    let identifier: SchemaIdentifier
    /// Empty unless the schema is Protobuf.
    let messageIndexes: [Int]
    let bytes: [UInt8]

    init(identifier: SchemaIdentifier, messageIndexes: [Int]) {
        self.identifier = identifier
        self.messageIndexes = messageIndexes
        bytes = FramedPayload.prefix(identifier, messageIndexes: messageIndexes)
    }

    /// Reads the start of `stored`; nil if that names no schema.
    init?(of stored: [UInt8], part: RecordPart, type: SchemaType) {
        let found = try? stored.withUnsafeBytes { buffer in
            let framed = try FramedPayload(buffer, part, header: nil)
            let (payload, indexes) = try framed.contents(as: type)
            return (identifier: framed.identifier, indexes: indexes, payloadSize: payload.count)
        }
        guard let found else { return nil }
        identifier = found.identifier
        messageIndexes = found.indexes
        bytes = Array(stored.dropLast(found.payloadSize))
    }

    /// The bytes may differ all the same, since the indexes of the first message have two forms.
    func namesSameMessage(as other: SchemaPrefix) -> Bool {
        identifier == other.identifier && messageIndexes == other.messageIndexes
    }
}
