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
}
