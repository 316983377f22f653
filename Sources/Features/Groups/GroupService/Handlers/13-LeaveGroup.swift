import MartletBrokerCore
import MartletGroupCoordinator
import MartletKafkaMessages
import MartletKafkaProtocol
import MartletMetadata

/// LeaveGroup, versions 0 to 5. Version 1 added the throttle time; 3 several members at once; 4 flexible encoding; 5
/// reasons.
enum LeaveGroupHandler {
    static func handle(_ context: RequestContext, _ manager: GroupCoordinatorService) throws {
        let body = try context.decode(LeaveGroupRequest.self, maximumElements: RequestLimits.settings)
        context.respond(
            via: manager, group: body.groupId, .leaveGroup(body, context.client), needs: .read,
            response: { if case .leaveGroup(let response) = $0 { response } else { nil } },
            failed: { error in
                var response = LeaveGroupResponse()
                response.errorCode = error
                return response
            })
    }
}
