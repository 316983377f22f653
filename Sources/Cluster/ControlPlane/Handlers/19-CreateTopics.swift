import MartletAuthorization
import MartletBrokerCore
import MartletBytes
import MartletController
import MartletKafkaMessages
import MartletKafkaProtocol
import MartletMetadata

/// CreateTopics, versions 2 to 7. Since version 4, -1 stands for the broker's default numbers of partitions and
/// replicas. Version 5 added flexible encoding, and the topic's configuration in the response; 6 quota errors; 7 topic
/// IDs.
enum CreateTopicsHandler {
    static func handle(_ context: RequestContext) throws {
        typealias Row = CreateTopicsResponse.CreatableTopicResult
        let body = try context.decode(CreateTopicsRequest.self, maximumElements: RequestLimits.newTopics)
        guard body.topics.count <= context.limits.topics else { throw DecodeError.tooManyElements }
        let limit = context.mutationLimit(strictFrom: 6)
        context.removeRefusedInSlices(body.topics) { topic in
            context.may(.create, on: .topic(topic.name), orOnCluster: .create)
                ? nil : Row(.denied(.create, on: .topic(topic.name))) { $0.name = topic.name }
        } completion: { (kept, refused: [Row]) in
            var allowed = body
            allowed.topics = kept
            context.decide(within: limit) { [allowed] controller, random, permits in
                controller.createTopics(allowed, using: &random, permits: permits)
            } amend: { [access = context.access] response in
                for (index, row) in response.topics.enumerated()
                where row.errorCode == .none && !access.sees(.describeConfigs, on: .topic(row.name)) {
                    response.topics[index] = Row(nil) {
                        $0.name = row.name
                        $0.topicId = row.topicId
                    }
                    response.topics[index].topicConfigErrorCode = .topicAuthorizationFailed
                }
                response.topics += refused
            }
        }
    }
}
