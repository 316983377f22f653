import MartletBytes

/// Says that the source keeps each tombstone that a mirrored partition needs from an offset on, for some time.
public struct TombstoneGuarantee: Sendable, Equatable {
    public let offset: Int64
    /// When that time begins, in milliseconds since 1970, by the clock of the mirrored partition's leader.
    public let timestamp: Int64
    /// How long the source kept tombstones then.
    public let retentionMs: Int64

    public init(offset: Int64, timestamp: Int64, retentionMs: Int64) {
        self.offset = offset
        self.timestamp = timestamp
        self.retentionMs = retentionMs
    }

    /// Reads what `encode` has written.
    ///
    /// - Throws: if fewer than 24 bytes remain.
    public init(from cursor: inout ByteCursor) throws(DecodeError) {
        try self.init(offset: cursor.int64(), timestamp: cursor.int64(), retentionMs: cursor.int64())
    }

    /// Writes the form that both the metadata and the journal of a mirror into Apache Kafka store.
    public func encode(into writer: inout ByteWriter) {
        writer.write(offset)
        writer.write(timestamp)
        writer.write(retentionMs)
    }
}
