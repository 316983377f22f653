import MartletBrokerCore
import MartletGroupCoordinator
import MartletKafkaMessages
import MartletKafkaProtocol
import MartletMetadata

/// SyncGroup, versions 0 to 5. Version 1 added the throttle time; 3 static members; 4 flexible encoding; 5 the
/// protocol's type and name.
///
/// The response is sent when the assignment of the group's leader is stored.
enum SyncGroupHandler {
    static func handle(_ context: RequestContext, _ manager: GroupCoordinatorService) throws {
        let body = try context.decode(
            SyncGroupRequest.self, maximumElements: RequestLimits.settings,
            maximumBytes: RequestLimits.groupBytes(context.topics))
        context.respond(
            via: manager, group: body.groupId, .syncGroup(body, context.client), needs: .read, waitsForMembers: true,
            response: { if case .syncGroup(let response) = $0 { response } else { nil } },
            failed: { SyncGroupResponse.refusal($0) })
    }
}
