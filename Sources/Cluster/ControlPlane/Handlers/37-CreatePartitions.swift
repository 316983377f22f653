import MartletAuthorization
import MartletBrokerCore
import MartletBytes
import MartletController
import MartletKafkaMessages
import MartletKafkaProtocol
import MartletMetadata

/// CreatePartitions, versions 0 to 3. Version 2 added flexible encoding; 3 quota errors.
enum CreatePartitionsHandler {
    static func handle(_ context: RequestContext) throws {
        let body = try context.decode(CreatePartitionsRequest.self, maximumElements: RequestLimits.newTopics)
        guard body.topics.count <= context.limits.topics else { throw DecodeError.tooManyElements }
        let limit = context.mutationLimit(strictFrom: 3)
        context.removeRefusedInSlices(body.topics) { topic in
            context.denial(of: .alter, on: .topic(topic.name)).map { makeRow(refusing: topic.name, with: $0) }
        } completion: { permitted, denied in
            context.checkNewPartitions(of: permitted.map(\.name)) { errors in
                var allowed = body
                allowed.topics = permitted.filter { errors[$0.name] == nil }
                let refused = denied + errors.keys.sorted().map { makeRow(refusing: $0, with: errors[$0]) }
                context.decide(within: limit) { [allowed] controller, random, permits in
                    controller.createPartitions(allowed, using: &random, permits: permits)
                } amend: {
                    $0.results += refused
                }
            }
        }
    }

    private static func makeRow(refusing topic: String, with error: ControllerError?)
        -> CreatePartitionsResponse.CreatePartitionsTopicResult
    {
        CreatePartitionsResponse.CreatePartitionsTopicResult(error) { $0.name = topic }
    }
}
