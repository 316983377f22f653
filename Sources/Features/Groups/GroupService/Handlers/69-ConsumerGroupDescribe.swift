import MartletAuthorization
import MartletBrokerCore
import MartletController
import MartletGroupCoordinator
import MartletKafkaMessages
import MartletKafkaProtocol
import MartletMetadata

/// ConsumerGroupDescribe, versions 0 and 1. Version 1 added the type of each member.
enum ConsumerGroupDescribeHandler {
    static func handle(_ context: RequestContext, _ manager: GroupCoordinatorService) throws {
        let body = try context.decode(
            ConsumerGroupDescribeRequest.self, maximumElements: context.limits.topics)
        context.describe(
            body.groupIds, via: manager, GroupOperation.describeConsumerGroup,
            withOperations: body.includeAuthorizedOperations,
            into: \ConsumerGroupDescribeResponse.groups)
    }
}

extension ConsumerGroupDescribeResponse.DescribedGroup: ModernGroupDescription {
    init?(_ reply: GroupReply) { if case .describeConsumerGroup(let row) = reply { self = row } else { return nil } }

    var topics: [String] {
        members.flatMap { $0.assignment.topicPartitions + $0.targetAssignment.topicPartitions }.map(\.topicName)
    }
}
