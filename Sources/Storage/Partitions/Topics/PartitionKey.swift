public import Bytes

/// A partition of one topic; another topic of the same name has others.
public struct PartitionKey: Hashable, Sendable {
    public let topicID: UUID
    public let partition: Int32

    public init(topicID: UUID, partition: Int32) {
        self.topicID = topicID
        self.partition = partition
    }

    init(_ name: NameClaim) { self.init(topicID: name.topicID, partition: name.id.partition) }

    public init(_ hosted: HostedPartition) { self.init(topicID: hosted.topicID, partition: hosted.id.partition) }
}
