import MartletAuthorization
import MartletBrokerCore
import MartletBytes
import MartletController
import MartletGroupService
import MartletKafkaMessages
import MartletKafkaProtocol
import MartletMetadata

/// DeleteGroups, versions 0 to 3. Version 1 added the throttle time; 2 flexible encoding. Version 3 added a message for
/// GROUP_DELETION_FAILED, which reports a failure of Kafka's plugin for topology descriptions, and so never occurs here.
///
/// It deletes groups of all kinds. This service has it, because a share group may be in use without any member.
enum DeleteGroupsHandler {
    private typealias Row = DeleteGroupsResponse.DeletableGroupResult

    static func handle(_ context: RequestContext, service: ShareGroupService) throws {
        let body = try context.decode(DeleteGroupsRequest.self, maximumElements: context.limits.topics)
        let groups = body.groupsNames.lastOfEach { Name($0) }
        context.respond(
            toEach: groups, group: { $0 }, needs: .delete, failed: { Row(groupId: $0, errorCode: $1) },
            response: { DeleteGroupsResponse(results: $0) }
        ) { group, completion in
            service.administration(of: group).deleteGroup { error in
                completion(Row(groupId: group, errorCode: error?.code ?? ErrorCode.none))
            }
        }
    }
}
