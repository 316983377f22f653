public import MartletBytes
public import MartletMetadata

/// An entry of the log, without its records: its id, and the position of its last record.
public struct AppliedEntry: Sendable, Equatable {
    public var id: ProposalID
    public var position: MetadataPosition

    public init(id: ProposalID, position: MetadataPosition) {
        self.id = id
        self.position = position
    }

    /// Before the first entry.
    public static let none = AppliedEntry(id: .none, position: .start)

    /// The offset of the first record after the entry.
    var endOffset: Int64 { position.offset + 1 }
}

extension AppliedEntry {
    /// The value of the key `head`. Transactions compare it, so an entry always has the same bytes.
    public var encoded: [UInt8] {
        StoredValue.encode { encode(into: &$0) }
    }

    /// - Throws: if the bytes are not such a value in a known format.
    public init(_ bytes: [UInt8]) throws(StoredValueError) {
        self = try StoredValue.decode(bytes) { (cursor) throws(DecodeError) in try AppliedEntry(from: &cursor) }
    }

    func encode(into writer: inout ByteWriter) {
        writer.write(id.value)
        writer.write(position.offset)
        writer.write(position.controllerEpoch)
    }

    init(from cursor: inout ByteCursor) throws(DecodeError) {
        id = ProposalID(try cursor.uuid())
        position = MetadataPosition(offset: try cursor.int64(), controllerEpoch: try cursor.int32())
        guard position.offset >= 0, position.offset < .max else { throw .invalidNumber }
    }
}

/// The description of a complete snapshot, whose records are in parts.
struct StoredSnapshot: Sendable, Equatable {
    /// The last entry that the snapshot includes.
    var newest: AppliedEntry
    /// Each attempt to write a snapshot has another writer, so that two never mix their parts.
    var writer: ProposalID
    var parts: StoredParts

    init(newest: AppliedEntry, writer: ProposalID, parts: StoredParts) {
        self.newest = newest
        self.writer = writer
        self.parts = parts
    }

    var encoded: [UInt8] {
        StoredValue.encode {
            newest.encode(into: &$0)
            $0.write(writer.value)
            parts.encode(into: &$0)
        }
    }

    init(_ bytes: [UInt8]) throws(StoredValueError) {
        self = try StoredValue.decode(bytes) { (cursor) throws(DecodeError) in
            StoredSnapshot(
                newest: try AppliedEntry(from: &cursor), writer: ProposalID(try cursor.uuid()),
                parts: try StoredParts(from: &cursor))
        }
    }
}

/// A value in etcd, or a file with metadata, that cannot be read.
public enum StoredValueError: Error, Equatable {
    /// A later version of Martlet has written it.
    case unknownFormat(UInt8)
    case malformed(DecodeError)
    case record(MetadataRecordError)
    case otherKindOfFile
    case wrongChecksum
    /// Its records do not fit each other.
    case inconsistent
}

extension StoredValueError: CustomStringConvertible {
    public var description: String {
        switch self {
        case .unknownFormat(let format): "it has format \(format), which this version of Martlet cannot read"
        case .malformed(let error): "it is damaged: \(error)"
        case .record(let error): "it has a record that this version of Martlet cannot read: \(error)"
        case .otherKindOfFile: "it is another kind of file"
        case .wrongChecksum: "it is damaged or incomplete: its checksum is wrong"
        case .inconsistent: "its records contradict each other"
        }
    }
}

/// The frame of all values: a byte for the format, then the fields. A later version that changes fields uses another
/// format.
enum StoredValue {
    private static let format: UInt8 = 1

    static func encode(_ fields: (inout ByteWriter) -> Void) -> [UInt8] {
        var writer = ByteWriter()
        writer.write(format)
        fields(&writer)
        return writer.bytes
    }

    static func decode<Value>(
        _ bytes: [UInt8], _ fields: (inout ByteCursor) throws(DecodeError) -> Value
    ) throws(StoredValueError) -> Value {
        guard let found = bytes.first else { throw .malformed(.truncated) }
        guard found == format else { throw .unknownFormat(found) }
        do throws(DecodeError) {
            return try bytes.withUnsafeBufferPointer { (bytes) throws(DecodeError) in
                var cursor = ByteCursor(UnsafeRawBufferPointer(bytes))
                try cursor.skip(1)
                let value = try fields(&cursor)
                guard cursor.remaining == 0 else { throw .invalidLength }
                return value
            }
        } catch {
            throw .malformed(error)
        }
    }
}
