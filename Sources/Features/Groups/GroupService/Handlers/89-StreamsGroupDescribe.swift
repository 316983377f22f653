import MartletBrokerCore
import MartletGroupCoordinator
import MartletKafkaMessages

/// StreamsGroupDescribe, versions 0 and 1 (KIP-1071). Version 1 added the topology's description (KIP-1331) and the
/// assignor's name (KIP-1357).
enum StreamsGroupDescribeHandler {
    static func handle(_ context: RequestContext, _ manager: GroupCoordinatorService) throws {
        let body = try context.decode(StreamsGroupDescribeRequest.self, maximumElements: context.limits.topics)
        context.describe(
            body.groupIds, via: manager,
            { .describeStreamsGroup($0, withTopologyDescription: body.includeTopologyDescription) },
            withOperations: body.includeAuthorizedOperations,
            into: \StreamsGroupDescribeResponse.groups)
    }
}

extension StreamsGroupDescribeResponse.DescribedGroup: ModernGroupDescription {
    init?(_ reply: GroupReply) { if case .describeStreamsGroup(let row) = reply { self = row } else { return nil } }

    var topics: [String] {
        let all = topology?.subtopologies ?? []
        return all.flatMap { $0.sourceTopics + $0.repartitionSinkTopics }
            + all.flatMap { $0.repartitionSourceTopics + $0.stateChangelogTopics }.map(\.name) + describedTopics
    }

    /// Only the description names the application's output, and the topics of its global stores.
    private var describedTopics: [String] {
        guard let description = topologyDescription else { return [] }
        let nodes =
            description.subtopologies.flatMap(\.nodes) + description.globalStores.flatMap { [$0.source, $0.processor] }
        return nodes.flatMap(\.sourceTopics) + nodes.compactMap(\.sinkTopic)
    }
}
