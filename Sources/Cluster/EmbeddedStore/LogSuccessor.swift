import MartletBytes
public import MartletMetadata

/// Where a metadata log goes on that has ended in this journal.
public struct LogSuccessor: Sendable, Equatable {
    /// The address of the store.
    public var address: String
    /// The entry with which the log goes on there.
    public var entry: ProposalID

    public init(address: String, entry: ProposalID) {
        self.address = address
        self.entry = entry
    }
}

/// What has become of the attempt to end a log.
public enum MoveOutcome: Sendable, Equatable {
    /// The log has ended, and the next start knows where it goes on.
    case moved
    /// The log goes on as before.
    case refused(String)
    /// Another attempt finds out whether the log has ended.
    case unknown(String)
}

extension LogSuccessor {
    /// No metadata record has this type, so earlier versions refuse a journal that has moved.
    static let recordType: UInt16 = 1_000

    var record: EncodedRecord {
        var writer = ByteWriter()
        writer.write(entry.value)
        writer.write(Array(address.utf8))
        return EncodedRecord(type: LogSuccessor.recordType, version: 0, payload: writer.bytes)
    }

    /// Returns nil for any other record.
    init?(_ record: EncodedRecord) throws(MetadataRecordError) {
        guard record.type == LogSuccessor.recordType else { return nil }
        guard record.version == 0 else { throw .unknownVersion(type: record.type, version: record.version) }
        do throws(DecodeError) {
            self = try record.payload.withUnsafeBufferPointer { (bytes) throws(DecodeError) in
                var cursor = ByteCursor(UnsafeRawBufferPointer(bytes))
                let entry = ProposalID(try cursor.uuid())
                let address = String(decoding: try cursor.take(cursor.remaining), as: UTF8.self)
                return LogSuccessor(address: address, entry: entry)
            }
        } catch {
            throw .malformed(type: record.type, error)
        }
    }
}
