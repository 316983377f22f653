import MartletBrokerCore
import MartletBytes
import MartletGroupCoordinator
import MartletKafkaMessages
import MartletKafkaProtocol
import MartletMetadata

/// DeleteGroups, versions 0 to 3. Version 1 added the throttle time; 2 flexible encoding. Version 3 added a message for
/// GROUP_DELETION_FAILED, which reports a failure of Kafka's plugin for topology descriptions, and so never occurs here.
enum DeleteGroupsHandler {
    static func handle(_ context: RequestContext, _ manager: GroupCoordinatorService) throws {
        let body = try context.decode(
            DeleteGroupsRequest.self, maximumElements: context.limits.topics)
        let groups = body.groupsNames.lastOfEach { Name($0) }
        context.respond(
            via: manager, groups: groups, command: GroupOperation.deleteGroup, needs: .delete,
            row: { (reply) -> ErrorCode? in if case .deleteGroup(let error) = reply { error } else { nil } },
            failed: { $1 },
            response: { errors in
                var response = DeleteGroupsResponse()
                response.results = zip(groups, errors).map { group, error in
                    var row = DeleteGroupsResponse.DeletableGroupResult()
                    row.groupId = group
                    row.errorCode = error
                    return row
                }
                return response
            })
    }
}
