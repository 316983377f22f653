import MartletAuthorization
import MartletBrokerCore
import MartletBytes
import MartletCoordination
import MartletGroupCoordinator
import MartletKafkaMessages
import MartletKafkaProtocol
import MartletMetadata
import MartletPartitions

/// OffsetCommit, versions 2 to 10. Version 3 added the throttle time; 6 leader epochs; 7 the instance ID; 8 flexible
/// encoding; 9 member epochs (KIP-848) and their errors. Version 5 removed the retention time; 10 replaced topic names
/// by IDs.
package enum OffsetCommitHandler {
    static func handle(_ context: RequestContext, _ manager: GroupCoordinatorService) throws {
        var body = try context.decode(
            OffsetCommitRequest.self, maximumElements: context.limits.partitions)
        guard context.may(.read, on: .group(body.groupId)) else {
            let respond: (OffsetCommitResponse) -> Void = context.session.beginCommit(context.request)
            return respond(.refusal(of: body, .groupAuthorizationFailed))
        }
        // The record of each offset has the group's id.
        try context.limits.check(body.topics) { (body.groupId, $0.partitions.count) }
        let (known, refused) = split(body, hasTopicIDs: context.version >= 10, context)
        let respond: (OffsetCommitResponse) -> Void = context.session.beginCommit(context.request)
        guard !known.isEmpty || refused.topics.isEmpty else { return respond(refused) }
        body.topics = known
        let requested = body
        manager.call(body.groupId, .commitOffsets(body, context.client)) { outcome in
            switch outcome {
            case .success(.commitOffsets(let response)): respond(refused.adding(response))
            case .success: preconditionFailure("the coordinator replied to another command")
            case .failure(let failure): respond(refused.adding(.refusal(of: requested, failure.errorCode)))
            }
        }
    }

    /// Splits a request: returns the partitions that exist and may be read, and a response with errors for the others.
    ///
    /// - Parameter hasTopicIDs: whether the request has IDs in place of names. The returned topics then have both.
    package static func split(
        _ body: OffsetCommitRequest, hasTopicIDs: Bool, _ context: RequestContext
    ) -> ([OffsetCommitRequest.OffsetCommitRequestTopic], OffsetCommitResponse) {
        var topics = body.topics.filter { !$0.partitions.isEmpty }
        for index in topics.indices where hasTopicIDs {
            topics[index].name = context.topics[topics[index].topicId]?.name ?? ""
        }
        var refused = OffsetCommitResponse()
        refused.topics = topics.removeRefused { topic in
            if hasTopicIDs, topic.name.isEmpty { return .init(topic, .unknownTopicId) }
            return context.may(.read, on: .topic(topic.name)) ? nil : .init(topic, .topicAuthorizationFailed)
        }
        let (known, missing) = topics.split(by: context.topics)
        refused.topics += missing.map { .init($0, .unknownTopicOrPartition) }
        return (known, refused)
    }
}

extension OffsetCommitResponse {
    /// Returns this response with the rows of another one. Partitions of the same topic are put together.
    package func adding(_ other: OffsetCommitResponse) -> OffsetCommitResponse {
        guard !topics.isEmpty else { return other }
        var response = self
        response.topics.merge(other.topics)
        return response
    }
}
