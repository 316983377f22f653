import MartletBrokerCore
import MartletGroupCoordinator
import MartletKafkaMessages

/// StreamsGroupDescribe, version 0 (KIP-1071).
enum StreamsGroupDescribeHandler {
    static func handle(_ context: RequestContext, _ manager: GroupCoordinatorService) throws {
        let body = try context.decode(StreamsGroupDescribeRequest.self, maximumElements: context.limits.topics)
        context.describe(
            body.groupIds, via: manager, GroupOperation.describeStreamsGroup,
            withOperations: body.includeAuthorizedOperations,
            into: \StreamsGroupDescribeResponse.groups)
    }
}

extension StreamsGroupDescribeResponse.DescribedGroup: ModernGroupDescription {
    init?(_ reply: GroupReply) { if case .describeStreamsGroup(let row) = reply { self = row } else { return nil } }

    var topics: [String] {
        let all = topology?.subtopologies ?? []
        return all.flatMap { $0.sourceTopics + $0.repartitionSinkTopics }
            + all.flatMap { $0.repartitionSourceTopics + $0.stateChangelogTopics }.map(\.name)
    }
}
