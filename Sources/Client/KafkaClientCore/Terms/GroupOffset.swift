/// How far a group has come in a partition.
public struct GroupOffset: Sendable, Equatable {
    /// Of the next record to read.
    public var offset: Int64
    /// The leader epoch of the preceding record; -1 if unknown.
    public var leaderEpoch: Int32
    /// The client's own.
    public var metadata: String

    public init(offset: Int64, leaderEpoch: Int32 = -1, metadata: String = "") {
        self.offset = offset
        self.leaderEpoch = leaderEpoch
        self.metadata = metadata
    }
}
