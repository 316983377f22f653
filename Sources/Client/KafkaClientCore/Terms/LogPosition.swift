import MartletBytes

/// An offset in a partition, with what shows later whether it still means the same record (KIP-320, KIP-516).
///
/// A lookup or a read makes it. An offset from anywhere else is `unverified(offset:)`.
public struct LogPosition: Hashable, Sendable {
    /// Zero if it is unknown, as with brokers that have no topic ids.
    public let topicID: UUID
    /// The offset of the next record to read.
    public let offset: Int64
    /// An epoch whose leader had all records before `offset`; -1 if it is unknown.
    ///
    /// The log was truncated if this epoch ends before `offset`. A read gives the epoch of the record before the offset. A
    /// lookup gives that of the record at the offset, or the present epoch at the log's end. `LeaderEpochSearch` explains
    /// why no later epoch should be committed.
    public let leaderEpoch: Int32

    public init(topicID: UUID, offset: Int64, leaderEpoch: Int32) {
        self.topicID = topicID
        self.offset = offset
        self.leaderEpoch = leaderEpoch
    }

    /// An offset in whichever log the partition has when it is used.
    public static func unverified(offset: Int64) -> LogPosition {
        LogPosition(topicID: .zero, offset: offset, leaderEpoch: -1)
    }

    /// Whether nothing is known of the log that the offset belongs to.
    public var isUnverified: Bool { topicID.isZero && leaderEpoch < 0 }
}

/// Positions by partition.
public typealias LogPositions = [TopicPartition: LogPosition]
