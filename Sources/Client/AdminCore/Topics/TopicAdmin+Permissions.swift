import MartletKafkaClientCore
import MartletKafkaMessages
import MartletKafkaProtocol

extension TopicAdmin {
    /// Finds those of the topics of which a broker says that the user may not write to them.
    package func findUnwritable(among topics: [String], completion: @escaping AdminCompletion<Set<String>>) {
        var request = MetadataRequest()
        request.allowAutoTopicCreation = false
        request.includeTopicAuthorizedOperations = true
        request.topics = topics.map { MetadataRequest.MetadataRequestTopic(name: $0) }
        let described = orFail(completion) { (response: MetadataResponse) in
            let forbidden = response.topics.filter {
                !AuthorizedOperations($0.topicAuthorizedOperations).allows(.write)
            }
            completion(.success(Set(forbidden.compactMap(\.name))))
        }
        client.send(request, completion: described)
    }
}
