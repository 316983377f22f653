public import MartletKafkaMessages
public import MartletKafkaProtocol

extension OffsetCommitResponse {
    /// The response that has the same error for all partitions of a request.
    public static func refusal(of request: OffsetCommitRequest, _ error: ErrorCode) -> OffsetCommitResponse {
        var response = OffsetCommitResponse()
        response.topics = request.topics.map { .init($0, error) }
        return response
    }
}

extension OffsetCommitResponse.OffsetCommitResponseTopic {
    /// The row that has the same error for all partitions of a topic.
    public init(_ topic: OffsetCommitRequest.OffsetCommitRequestTopic, _ error: ErrorCode) {
        self.init()
        name = topic.name
        topicId = topic.topicId
        partitions = topic.partitions.map { partition in
            var row = OffsetCommitResponse.OffsetCommitResponsePartition()
            row.partitionIndex = partition.partitionIndex
            row.errorCode = error
            return row
        }
    }
}
