import MartletBrokerCore
import MartletGroupCoordinator
import MartletKafkaMessages
import MartletKafkaProtocol
import MartletMetadata

/// JoinGroup, versions 0 to 9. Version 1 added the rebalance timeout; 2 the throttle time; 4 a first response that only
/// assigns the member ID (KIP-394); 5 static members; 6 flexible encoding; 7 the protocol's type; 8 reasons; 9 leaders
/// that skip the assignment (KIP-814).
///
/// The response is sent when the new generation begins.
enum JoinGroupHandler {
    static func handle(_ context: RequestContext, _ manager: GroupCoordinatorService) throws {
        let body = try context.decode(
            JoinGroupRequest.self, maximumElements: RequestLimits.settings,
            maximumBytes: RequestLimits.groupBytes(context.topics))
        context.respond(
            via: manager, group: body.groupId, .joinGroup(body, context.client), needs: .read, waitsForMembers: true,
            response: { if case .joinGroup(let response) = $0 { response } else { nil } },
            failed: { JoinGroupResponse.refusal($0, version: context.version) })
    }
}
