/// How far a group has come in a partition.
public struct GroupOffset: Sendable, Equatable {
    /// A position that was fetched from a coordinator has no topic id. Deleting a topic deletes its committed offsets.
    public var position: LogPosition
    /// The client's own.
    public var metadata: String

    public init(_ position: LogPosition, metadata: String = "") {
        self.position = position
        self.metadata = metadata
    }

    /// The offset of the next record to read.
    public var offset: Int64 { position.offset }
}
