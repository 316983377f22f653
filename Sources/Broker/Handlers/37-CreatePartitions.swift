import Authorization
import Controller
import KafkaProtocol
import KafkaProtocolMore
import Metadata

/// CreatePartitions, versions 0 to 3. Version 2 added flexible encoding; 3 quota errors.
enum CreatePartitionsHandler {
    static func handle(_ context: RequestContext) throws {
        var body = try context.decode(CreatePartitionsRequest.self, maximumElements: RequestLimits.newTopics)
        let refused = body.topics.removeRefused { topic in
            context.denial(.alter, .topic(topic.name)).map { denial in
                CreatePartitionsResponse.CreatePartitionsTopicResult(denial) { $0.name = topic.name }
            }
        }
        context.decide(within: context.mutationLimit(strictFrom: 3)) { [body] controller, random, permits in
            controller.createPartitions(body, using: &random, permits: permits)
        } amend: {
            $0.results += refused
        }
    }
}
