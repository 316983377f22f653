/// A partition by the id of its topic; another topic of the same name has others.
public struct PartitionKey: Hashable, Sendable {
    public let topicID: UUID
    public let partition: Int32

    @inlinable
    public init(topicID: UUID, partition: Int32) {
        self.topicID = topicID
        self.partition = partition
    }
}
