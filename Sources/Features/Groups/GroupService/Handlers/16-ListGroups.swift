import MartletAuthorization
import MartletBrokerCore
import MartletBytes
import MartletGroupCoordinator
import MartletKafkaMessages
import MartletKafkaProtocol
import MartletMetadata

/// ListGroups, versions 0 to 5. Version 1 added the throttle time; 3 flexible encoding; 4 states, and a filter for
/// them; 5 types, and a filter for them.
enum ListGroupsHandler {
    static func handle(_ context: RequestContext, _ manager: GroupCoordinatorService) throws {
        let body = try context.decode(ListGroupsRequest.self, maximumElements: RequestLimits.filters)
        let respond: (ListGroupsResponse) -> Void = context.respondLater()
        let seesAll = context.sees(.describe, on: .cluster)
        let isVisible = context.access.visibility(of: .group)
        manager.list(body) { lists in
            var response = ListGroupsResponse()
            response.groups = lists.flatMap { $0 ?? [] }.filter { seesAll || isVisible($0.groupId) }
            if lists.contains(where: { $0 == nil }) {
                response.errorCode = .coordinatorLoadInProgress
            }
            respond(response)
        }
    }
}
