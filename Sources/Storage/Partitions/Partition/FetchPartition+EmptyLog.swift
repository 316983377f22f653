import MartletKafkaProtocol

extension FetchPartition {
    /// Whether the follower that fetches has no record.
    var isFromEmptyLog: Bool { fetchOffset == logStartOffset }
}
