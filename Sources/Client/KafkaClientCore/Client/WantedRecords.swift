import MartletBytes

/// A partition in a fetch request.
package struct WantedRecords: Equatable {
    package let partition: TopicPartition
    /// Zero if the cluster has no ids of topics.
    let topicId: UUID
    package let offset: Int64
    /// The epoch in which the sender knows the leader; -1 if it knows none.
    let leaderEpoch: Int32
    /// The epoch of the record before the offset, or -1. From version 12 on, a leader whose log differs says where.
    var lastFetchedEpoch: Int32 = -1

    package init(_ partition: TopicPartition, topicId: UUID, offset: Int64, leaderEpoch: Int32) {
        self.partition = partition
        self.topicId = topicId
        self.offset = offset
        self.leaderEpoch = leaderEpoch
    }
}
