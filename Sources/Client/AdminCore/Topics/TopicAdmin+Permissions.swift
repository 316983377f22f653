import MartletKafkaClientCore
import MartletKafkaMessages
import MartletKafkaProtocol

extension TopicAdmin {
    /// Bits of the authorized operations in a response (KIP-430).
    private static let writeBit: Int32 = 1 << 4
    private static let unknownBit = Int32.min

    /// Finds those of the topics of which a broker says that the user may not write to them.
    package func findUnwritable(among topics: [String], completion: @escaping AdminCompletion<Set<String>>) {
        var request = MetadataRequest()
        request.allowAutoTopicCreation = false
        request.includeTopicAuthorizedOperations = true
        request.topics = topics.map { MetadataRequest.MetadataRequestTopic(name: $0) }
        let described = orFail(completion) { (response: MetadataResponse) in
            let forbidden = response.topics.filter {
                $0.topicAuthorizedOperations & (Self.unknownBit | Self.writeBit) == 0
            }
            completion(.success(Set(forbidden.compactMap(\.name))))
        }
        client.send(request, completion: described)
    }
}
