import MartletAuthorization
import MartletBrokerCore
import MartletController
import MartletGroupCoordinator
import MartletKafkaMessages
import MartletKafkaProtocol
import MartletMetadata

/// ShareGroupHeartbeat, version 1 (KIP-932).
enum ShareGroupHeartbeatHandler {
    static func handle(_ context: RequestContext, _ manager: GroupCoordinatorService) throws {
        let body = try context.decode(ShareGroupHeartbeatRequest.self, maximumElements: context.limits.topics)
        if let denial = context.denial(of: .read, on: .group(body.groupId))
            ?? context.denial(ofTopics: body.subscribedTopicNames ?? [])
        {
            return context.respond(ShareGroupHeartbeatResponse(denial))
        }
        context.respond(
            via: manager, group: body.groupId, .shareGroupHeartbeat(body, context.client), needs: .read,
            response: { if case .shareGroupHeartbeat(let response) = $0 { response } else { nil } },
            failed: { error in ShareGroupHeartbeatResponse(nil) { $0.errorCode = error } })
    }
}
