import MartletBrokerCore
import MartletGroupCoordinator
import MartletKafkaMessages
import MartletKafkaProtocol

/// ShareGroupDescribe, version 1 (KIP-932).
enum ShareGroupDescribeHandler {
    static func handle(_ context: RequestContext, _ manager: GroupCoordinatorService) throws {
        let body = try context.decode(ShareGroupDescribeRequest.self, maximumElements: context.limits.topics)
        context.describe(
            body.groupIds, via: manager, GroupOperation.describeShareGroup,
            withOperations: body.includeAuthorizedOperations,
            messages: [.notCoordinator: "This broker is not the coordinator of the group."],
            into: \ShareGroupDescribeResponse.groups)
    }
}

extension ShareGroupDescribeResponse.DescribedGroup: ModernGroupDescription {
    init?(_ reply: GroupReply) { if case .describeShareGroup(let row) = reply { self = row } else { return nil } }

    var topics: [String] { members.flatMap(\.assignment.topicPartitions).map(\.topicName) }
}
