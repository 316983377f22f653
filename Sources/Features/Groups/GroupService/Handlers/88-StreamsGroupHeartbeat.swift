import MartletAuthorization
import MartletBrokerCore
import MartletController
import MartletCoordination
import MartletGroupCoordinator
import MartletKafkaMessages
import MartletKafkaProtocol
import MartletMetadata

/// StreamsGroupHeartbeat, versions 0 and 1 (KIP-1071). It creates missing internal topics, with the rights and the quota
/// of its client. Version 1 may ask for the topology's description (KIP-1331).
enum StreamsGroupHeartbeatHandler {
    static func handle(_ context: RequestContext, _ manager: GroupCoordinatorService) throws {
        // A task can be in a list of tasks, and in two lists of offsets.
        let maximumElements = 3 * context.limits.partitions + context.limits.topics
        let body = try context.decode(StreamsGroupHeartbeatRequest.self, maximumElements: maximumElements)
        if let denial = context.denial(of: .read, on: .group(body.groupId))
            ?? context.denial(ofTopics: Set(body.subscribedTopicNames ?? []))
        {
            return context.respond(StreamsGroupHeartbeatResponse(denial))
        }
        let respond: (StreamsGroupHeartbeatResponse) -> Void = context.respondLater()
        let limit = context.mutationLimit(strictFrom: 0)
        manager.call(body.groupId, .streamsGroupHeartbeat(body, context.client)) { outcome in
            switch outcome {
            case .success(.streamsGroupHeartbeat(let reply)):
                create(reply.missingTopics, within: limit, context) {
                    respond(reply.response.adding(creationFailures: $0))
                }
            case .success: preconditionFailure("the coordinator replied to another command")
            case .failure(let failure):
                respond(StreamsGroupHeartbeatResponse(nil) { $0.errorCode = failure.errorCode })
            }
        }
    }

    private static func create(
        _ topics: [CreateTopicsRequest.CreatableTopic], within limit: MutationLimit?, _ context: RequestContext,
        completion: @escaping ([String]) -> Void
    ) {
        var request = CreateTopicsRequest()
        request.topics = topics
        let denied = request.topics.removeRefused {
            context.may(.create, on: .topic($0.name), orOnCluster: .create)
                ? nil : "\($0.name) (this needs the permission Create)"
        }
        guard !request.topics.isEmpty else { return completion(denied) }
        context.shard.controllerChannel.decide(within: limit, auditor: context.auditor) {
            [request] controller, random, permits in
            controller.createTopics(request, using: &random, permits: permits)
        } completion: { response in
            let failed = response.topics.filter {
                ![.none, .topicAlreadyExists].contains($0.errorCode)
            }
            completion(denied + failed.map { "\($0.name) (\($0.errorMessage?.prefix(1_000) ?? ""))" })
        }
    }
}

extension StreamsGroupHeartbeatResponse {
    fileprivate func adding(creationFailures failures: [String]) -> Self {
        var response = self
        if !failures.isEmpty,
            let index = status?.firstIndex(where: { $0.statusCode == StreamsStatus.Code.missingInternalTopics.rawValue }
            )
        {
            response.status?[index].statusDetail += "; Creation failed: \(failures.prefix(3).joined(separator: ", "))."
        }
        return response
    }
}
