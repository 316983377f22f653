import MartletAuthorization
import MartletBrokerCore
import MartletBytes
import MartletGroupCoordinator
import MartletKafkaMessages
import MartletKafkaProtocol
import MartletMetadata
import MartletPartitions
import MartletRuntime

/// OffsetFetch, versions 1 to 10. Version 2 added requests for all topics of a group, and an error for the whole
/// response; 3 the throttle time; 5 leader epochs; 6 flexible encoding; 7 requests for stable offsets only (KIP-447); 8
/// several groups; 9 member epochs (KIP-848). Version 10 replaced topic names by IDs.
enum OffsetFetchHandler {
    private typealias Group = OffsetFetchRequest.OffsetFetchRequestGroup
    private typealias Row = OffsetFetchResponse.OffsetFetchResponseGroup

    static func handle(_ context: RequestContext, _ manager: GroupCoordinatorService) throws {
        let body = try context.decode(
            OffsetFetchRequest.self, maximumElements: context.limits.partitions + context.limits.topics)
        let version = context.version
        let requested = version >= 8 ? eachOnce(body.groups) : [Group(body)]
        try context.limits.check(requested.flatMap { $0.topics ?? [] }) { ($0.name, $0.partitionIndexes.count) }
        // Many groups are handled in slices, but each group at once.
        try context.limits.check(partitions: requested.lazy.map(\.elementCount).max() ?? 0)
        let isVisible = context.access.visibility(of: .topic)
        let response = { (rows: [Row]) in
            version >= 8 ? OffsetFetchResponse(groups: rows) : singleResponse(rows[0], of: requested[0], version)
        }
        context.respond(toEach: requested, group: { $0.groupId }, needs: .describe, failed: failed, response: response)
        { group, completion in
            var group = group
            let refused = screen(&group, context)
            fetch(group, requiresStable: body.requireStable, manager) { row in
                var row = row
                row.topics.removeAll { !isVisible($0.name) }
                if row.errorCode == .none, !refused.isEmpty { row.topics += refused }
                completion(row)
            }
        }
    }

    private static func fetch(
        _ group: Group, requiresStable: Bool, _ manager: GroupCoordinatorService, completion: @escaping (Row) -> Void
    ) {
        // Monitoring fetches thousands of groups at once, and a command costs more than its lookup.
        if case .success(let coordinator) = manager.groups.coordinator(of: group.groupId),
            let row = coordinator.readCommitted({ $0.fetch(group, requiresStable: requiresStable) })
        {
            return completion(row)
        }
        manager.call(group.groupId, .fetchOffsets(group, requiresStable: requiresStable)) { outcome in
            completion(
                outcome.settled({ if case .fetchOffsets(let row) = $0 { row } else { nil } }, { failed(group, $0) }))
        }
    }

    private static func failed(_ group: Group, _ error: ErrorCode) -> Row {
        Row(groupId: group.groupId, errorCode: error)
    }

    /// Merges the rows that name the same group, so that each group has one row in the response.
    private static func eachOnce(_ groups: [Group]) -> [Group] {
        var indexes: [Name: Int] = [:]
        var result: [Group] = []
        for group in groups {
            if let index = indexes[Name(group.groupId)] {
                if let topics = group.topics { result[index].topics? += topics } else { result[index].topics = nil }
            } else {
                indexes[Name(group.groupId)] = result.count
                result.append(group)
            }
        }
        return result
    }

    /// Removes the topics that the client may not describe, and unknown IDs, and returns their rows. Topics that are
    /// given by ID get their names.
    private static func screen(_ group: inout Group, _ context: RequestContext) -> [OffsetFetchResponse
        .OffsetFetchResponseTopics]
    {
        guard var topics = group.topics else { return [] }
        defer { group.topics = topics }
        let usesIDs = context.version >= 10
        for index in topics.indices where usesIDs {
            topics[index].name = context.topics[topics[index].topicId]?.name ?? ""
        }
        return topics.removeRefused { topic in
            let isUnknown = usesIDs && topic.name.isEmpty
            guard isUnknown || !context.may(.describe, on: .topic(topic.name)) else { return nil }
            var row = OffsetFetchResponse.OffsetFetchResponseTopics(name: topic.name, topicId: topic.topicId)
            row.partitions = topic.partitionIndexes.map {
                .init($0, isUnknown ? .unknownTopicId : .topicAuthorizationFailed)
            }
            return row
        }
    }

    /// The response up to version 7, which is about one group. Up to version 1 it has errors only in partitions.
    private static func singleResponse(_ row: Row, of group: Group, _ version: Int16) -> OffsetFetchResponse {
        var response = OffsetFetchResponse()
        if row.errorCode != .none, version < 2 {
            response.topics = (group.topics ?? []).map { topic in
                var topicResponse = OffsetFetchResponse.OffsetFetchResponseTopic()
                topicResponse.name = topic.name
                topicResponse.partitions = topic.partitionIndexes.map { partition in
                    .init(.init(partition, row.errorCode))
                }
                return topicResponse
            }
            return response
        }
        response.errorCode = row.errorCode
        response.topics = row.topics.map { topic in
            var topicResponse = OffsetFetchResponse.OffsetFetchResponseTopic()
            topicResponse.name = topic.name
            topicResponse.partitions = topic.partitions.map(OffsetFetchResponse.OffsetFetchResponsePartition.init)
            return topicResponse
        }
        return response
    }
}

extension OffsetFetchRequest.OffsetFetchRequestGroup {
    fileprivate var elementCount: Int { topics?.reduce(0) { $0 + 1 + $1.partitionIndexes.count } ?? 0 }

    fileprivate init(_ body: OffsetFetchRequest) {
        self.init()
        groupId = body.groupId
        topics = body.topics?.map { topic in
            var named = OffsetFetchRequest.OffsetFetchRequestTopics()
            named.name = topic.name
            named.partitionIndexes = topic.partitionIndexes
            return named
        }
    }
}

extension OffsetFetchResponse.OffsetFetchResponsePartitions {
    fileprivate init(_ partition: Int32, _ error: ErrorCode) {
        self.init()
        partitionIndex = partition
        committedOffset = -1
        errorCode = error
    }
}

extension OffsetFetchResponse.OffsetFetchResponsePartition {
    fileprivate init(_ row: OffsetFetchResponse.OffsetFetchResponsePartitions) {
        self.init()
        partitionIndex = row.partitionIndex
        committedOffset = row.committedOffset
        committedLeaderEpoch = row.committedLeaderEpoch
        metadata = row.metadata
        errorCode = row.errorCode
    }
}
