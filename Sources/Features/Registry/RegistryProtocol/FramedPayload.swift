public import MartletBytes
public import MartletRecords
public import MartletSchemaCore

/// The key or the value of a record. Each has a schema of its own.
public enum RecordPart: String, Sendable {
    case key
    case value

    /// The header in which serializers may put the schema's id, instead of before the payload.
    public var header: String { self == .key ? "__key_schema_id" : "__value_schema_id" }

    /// The subject by the topic name strategy.
    public func subject(ofTopic topic: String) -> String { "\(topic)-\(rawValue)" }
}

/// How a record names its schema.
public enum SchemaIdentifier: Hashable, Sendable, CustomStringConvertible {
    case id(Int32)
    case guid(UUID)

    /// Reads what `description` writes; nil for any other text.
    package init?(description text: String) {
        if text.hasPrefix("id "), let id = Int32(text.dropFirst(3)) {
            self = .id(id)
        } else if text.hasPrefix("GUID "), let guid = UUID(hyphenated: String(text.dropFirst(5))) {
            self = .guid(guid)
        } else {
            return nil
        }
    }

    public var description: String {
        switch self {
        case .id(let id): "id \(id)"
        case .guid(let guid): "GUID \(guid.hyphenated)"
        }
    }
}

/// A key or a value in the wire format of Confluent's serializers: 0 and an id of 4 bytes, or 1 and a GUID; for Protobuf the
/// message indexes; then the payload. Everything before the payload may stand in a header instead.
public struct FramedPayload {
    public let identifier: SchemaIdentifier
    /// Whether the record has several headers for this part that differ. The last one counts here, as in Java.
    package private(set) var hasConflictingHeaders = false
    /// Stands behind the identifier.
    private var cursor: ByteCursor
    /// The payload, if the identifier is in a header.
    private let separate: UnsafeRawBufferPointer?

    /// Whether the identifier is in a header, and not before the payload.
    package var isNamedInHeader: Bool { separate != nil }

    /// - Throws: if neither the bytes nor a header name a schema.
    public init(_ bytes: UnsafeRawBufferPointer, _ part: RecordPart, headers: RecordHeaders) throws(PayloadError) {
        var named: UnsafeRawBufferPointer?
        var hasHeader = false
        var hasConflict = false
        var remaining = headers.makeIterator()
        while let header = remaining.next() {
            guard header.key.elementsEqual(part.header.utf8) else { continue }
            if hasHeader, named.map(Array.init) != header.value.map(Array.init) { hasConflict = true }
            hasHeader = true
            named = header.value
        }
        try self.init(bytes, part, header: named)
        hasConflictingHeaders = hasConflict
    }

    /// - Parameter named: the value of the record's last header with the name `part.header`.
    package init(_ bytes: UnsafeRawBufferPointer, _ part: RecordPart, header named: UnsafeRawBufferPointer?)
        throws(PayloadError)
    {
        cursor = ByteCursor(named ?? bytes)
        separate = named == nil ? nil : bytes
        let magic = try? cursor.int8()
        if magic == 0, let id = try? cursor.int32() {
            identifier = .id(id)
        } else if magic == 1, let guid = try? cursor.uuid() {
            identifier = .guid(guid)
        } else {
            throw PayloadError(
                named == nil ? "it does not begin with a schema id" : "the header \(part.header) holds no schema id")
        }
    }

    /// The rest, which only the type of the schema tells how to read.
    ///
    /// - Throws: `PayloadError` if the message indexes of a Protobuf payload are malformed.
    public func contents(
        as type: SchemaType
    ) throws(PayloadError) -> (payload: UnsafeRawBufferPointer, messageIndexes: [Int]) {
        var cursor = cursor
        do throws(DecodeError) {
            let indexes = type == .protobuf ? try FramedPayload.messageIndexes(&cursor) : []
            let rest = try cursor.take(cursor.remaining)
            return (separate ?? rest, indexes)
        } catch {
            throw PayloadError("no valid message indexes follow its schema id")
        }
    }

    /// The bytes before a payload.
    ///
    /// - Parameter messageIndexes: empty unless the schema is Protobuf.
    public static func prefix(id: Int32, messageIndexes: [Int]) -> [UInt8] {
        prefix(.id(id), messageIndexes: messageIndexes)
    }

    package static func prefix(_ identifier: SchemaIdentifier, messageIndexes: [Int]) -> [UInt8] {
        var writer = ByteWriter()
        switch identifier {
        case .id(let id):
            writer.write(Int8(0))
            writer.write(id)
        case .guid(let guid):
            writer.write(Int8(1))
            writer.write(guid)
        }
        if !messageIndexes.isEmpty {
            let listed = messageIndexes == firstMessage ? [] : messageIndexes
            for number in [listed.count] + listed { writer.writeVarint(Int32(clamping: number)) }
        }
        return writer.bytes
    }

    /// Is written as an empty list.
    private static let firstMessage = [0]

    private static func messageIndexes(_ cursor: inout ByteCursor) throws(DecodeError) -> [Int] {
        let count = try cursor.varint()
        if count == 0 { return firstMessage }
        guard (1...100).contains(count) else { throw .invalidLength }
        var indexes: [Int] = []
        for _ in 0..<count { indexes.append(Int(try cursor.varint())) }
        return indexes
    }
}
