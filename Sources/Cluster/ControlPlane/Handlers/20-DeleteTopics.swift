import MartletAuthorization
import MartletBrokerCore
import MartletBytes
import MartletController
import MartletKafkaMessages
import MartletKafkaProtocol
import MartletMetadata
import MartletPartitions

/// DeleteTopics, versions 1 to 6. Version 4 added flexible encoding; 5 error messages; 6 topic IDs.
enum DeleteTopicsHandler {
    private typealias Row = DeleteTopicsResponse.DeletableTopicResult

    static func handle(_ context: RequestContext) throws {
        let body = try context.decode(DeleteTopicsRequest.self, maximumElements: context.limits.topics)
        let limit = context.mutationLimit(strictFrom: 5)
        context.removeRefusedInSlices(body.topicNames) {
            refusal(of: $0, context)
        } completion: { names, refusedNames in
            context.removeRefusedInSlices(body.topics) { row -> Row? in
                if let name = row.name { refusal(of: name, context) } else { refusal(of: row.topicId, context) }
            } completion: { topics, refusedTopics in
                var allowed = body
                allowed.topicNames = names
                allowed.topics = topics
                context.decide(within: limit) { [allowed, version = context.version] controller, _, permits in
                    controller.deleteTopics(allowed, version: version, permits: permits)
                } amend: {
                    $0.responses += refusedNames + refusedTopics
                }
            }
        }
    }

    private static func refusal(of name: String, _ context: RequestContext) -> Row? {
        let topic = Resource.topic(name)
        guard context.may(.describe, on: topic, orOnCluster: .delete) else {
            return Row(.denied(.describe, on: topic)) { $0.name = name }
        }
        if context.may(.delete, on: topic, orOnCluster: .delete) { return nil }
        let error =
            context.topics[name] == nil ? ControllerError(.unknownTopicOrPartition, nil) : .denied(.delete, on: topic)
        return Row(error) { $0.name = name }
    }

    private static func refusal(of id: UUID, _ context: RequestContext) -> Row? {
        guard context.session.identity.isRestricted, !id.isZero else { return nil }
        // The controller may know the topic already, and would delete it unchecked.
        guard let name = context.topics[id]?.name else {
            return Row(ControllerError(.unknownTopicId, nil)) {
                $0.name = nil
                $0.topicId = id
            }
        }
        if context.may(.delete, on: .topic(name), orOnCluster: .delete) { return nil }
        return Row(.denied(.delete, on: .topic(name))) {
            $0.name = context.sees(.describe, on: .topic(name)) ? name : nil
            $0.topicId = id
        }
    }
}
