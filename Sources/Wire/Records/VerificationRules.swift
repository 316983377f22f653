import MartletClocks

/// What a topic requires of the batches that clients send for it.
public struct VerificationRules: Equatable, Sendable {
    /// `max.message.bytes`: the size of a batch as it is sent, header included.
    public var maximumBatchSize: Int
    /// `message.timestamp.type`.
    public var timestampType: TimestampType
    /// `message.timestamp.before.max.ms`.
    public var timestampBeforeMaxMs: Int64
    /// `message.timestamp.after.max.ms`.
    public var timestampAfterMaxMs: Int64
    /// The topic is compacted: every record must have a key.
    public var requiresKeys: Bool
    /// Whether compressed batches are opened and their records checked like others.
    public var verifiesCompressed: Bool
    /// The bytes that a compressed batch may decompress to.
    public var maximumDecompressedSize: Int

    public init(
        maximumBatchSize: Int, timestampType: TimestampType, timestampBeforeMaxMs: Int64, timestampAfterMaxMs: Int64,
        requiresKeys: Bool, verifiesCompressed: Bool, maximumDecompressedSize: Int
    ) {
        self.maximumBatchSize = maximumBatchSize
        self.timestampType = timestampType
        self.timestampBeforeMaxMs = timestampBeforeMaxMs
        self.timestampAfterMaxMs = timestampAfterMaxMs
        self.requiresKeys = requiresKeys
        self.verifiesCompressed = verifiesCompressed
        self.maximumDecompressedSize = maximumDecompressedSize
    }

    /// Whether a record may have this timestamp when the broker's clock says `now`. -1 means no timestamp. A timestamp
    /// whose distance from `now` does not fit into 64 bits is never allowed.
    @inlinable
    public func allows(timestamp: Int64, now: WallTime) -> Bool {
        if timestamp == -1 { return true }
        let (age, overflow) = now.timestamp.subtractingReportingOverflow(timestamp)
        return !overflow && age <= timestampBeforeMaxMs && 0 &- age <= timestampAfterMaxMs
    }
}
