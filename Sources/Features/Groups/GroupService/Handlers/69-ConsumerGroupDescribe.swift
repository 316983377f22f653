import Authorization
import BrokerCore
import Controller
import GroupCoordinator
import KafkaMessages
import KafkaProtocol
import Metadata

/// ConsumerGroupDescribe, versions 0 and 1. Version 1 added the type of each member.
enum ConsumerGroupDescribeHandler {
    static func handle(_ context: RequestContext, _ manager: GroupManager) throws {
        let body = try context.decode(
            ConsumerGroupDescribeRequest.self, maximumElements: context.limits.topics)
        context.respond(
            via: manager, groups: body.groupIds.withFewRepeats.map { ($0, .describeConsumerGroup($0)) },
            needs: .describe,
            row: { (reply) -> ConsumerGroupDescribeResponse.DescribedGroup? in
                guard case .describeConsumerGroup(var row) = reply else { return nil }
                let assigned = row.members.flatMap {
                    $0.assignment.topicPartitions + $0.targetAssignment.topicPartitions
                }
                if let denial = Set(assigned.map(\.topicName)).compactMap({ context.denial(.describe, .topic($0)) })
                    .first
                {
                    return .init(denial) { $0.groupId = row.groupId }
                }
                if body.includeAuthorizedOperations, row.errorCode == 0 {
                    row.authorizedOperations = context.access.operations(on: .group(row.groupId))
                }
                return row
            },
            failed: { group, error in
                var row = ConsumerGroupDescribeResponse.DescribedGroup()
                row.groupId = group
                row.errorCode = error.rawValue
                return row
            },
            response: { rows in
                var response = ConsumerGroupDescribeResponse()
                response.groups = rows
                return response
            })
    }
}
