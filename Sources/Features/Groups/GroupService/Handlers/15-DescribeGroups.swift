import MartletAuthorization
import MartletBrokerCore
import MartletBytes
import MartletGroupCoordinator
import MartletKafkaMessages
import MartletKafkaProtocol
import MartletMetadata

/// DescribeGroups, versions 0 to 6. Version 1 added the throttle time; 3 the allowed operations; 4 instance IDs; 5
/// flexible encoding. Since version 6 a group that does not exist is an error, before that it was described as dead.
///
/// Martlet has tagged fields that Kafka does not have. With them a client can request the history of a group of any
/// type, and for the members that the group waits for.
enum DescribeGroupsHandler {
    private typealias Row = DescribeGroupsResponse.DescribedGroup

    static func handle(_ context: RequestContext, _ manager: GroupCoordinatorService) throws {
        let body = try context.decode(DescribeGroupsRequest.self, maximumElements: context.limits.topics)
        let client = context.client
        let includesOperations = context.version >= 3 && body.includeAuthorizedOperations
        context.respond(
            toEach: body.groups.withFewRepeats, group: { $0 }, needs: .describe, failed: failedRow,
            response: { DescribeGroupsResponse(groups: $0) },
            makeRow: { group, completion in
                manager.call(group, .describeGroup(group, client)) { outcome in
                    var row = outcome.settled(describedRow) { failedRow(of: group, error: $0) }
                    if includesOperations, row.errorCode == .none {
                        row.authorizedOperations = context.access.operations(on: .group(group))
                    }
                    guard body.includeHistory else { return completion(row) }
                    addHistory(of: group, to: row, via: manager, completion: completion)
                }
            })
    }

    private static func describedRow(in reply: GroupReply) -> Row? {
        if case .describeGroup(let row) = reply { row } else { nil }
    }

    private static func failedRow(of group: String, error: ErrorCode) -> Row {
        Row(errorCode: error, groupId: group)
    }

    /// Leaves the row as it is if the group has no history, or no coordinator.
    private static func addHistory(
        of group: String, to row: Row, via manager: GroupCoordinatorService, completion: @escaping (Row) -> Void
    ) {
        manager.call(group, .explainGroup(group)) { outcome in
            var row = row
            if case .success(.explainGroup(let explanation?)) = outcome { row.explain(explanation) }
            completion(row)
        }
    }
}

extension DescribeGroupsResponse.DescribedGroup {
    fileprivate mutating func explain(_ explanation: GroupExplanation) {
        historySince = explanation.since
        history = explanation.events.map { event in
            var row = DescribeGroupsResponse.GroupEvent()
            row.time = event.time
            row.generation = event.generation
            row.kind = event.kind.rawValue
            row.reason = event.reason
            row.count = event.count
            if event.count > 1 { row.firstTime = event.firstTime }
            if let member = event.member {
                row.memberId = member.id.text
                row.instanceId = member.instanceID?.text
                row.clientId = member.clientID.text
                row.clientHost = member.host
            }
            return row
        }
        awaitedUntil = explanation.awaitedUntil ?? -1
        awaited = explanation.awaited.map { awaited in
            DescribeGroupsResponse.AwaitedMember(
                memberId: awaited.member.id.text, instanceId: awaited.member.instanceID?.text,
                clientId: awaited.member.clientID.text, clientHost: awaited.member.host, task: awaited.task,
                since: awaited.since ?? -1, deadline: awaited.deadline ?? -1, lastHeard: awaited.lastHeard ?? -1,
                sessionEnd: awaited.sessionEnd ?? -1)
        }
    }
}
