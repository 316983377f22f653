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

    /// A row of the response, or a group's history, which is added to its row.
    private enum Part {
        case row(Row)
        case history(GroupExplanation?)
    }

    static func handle(_ context: RequestContext, _ manager: GroupCoordinatorService) throws {
        let body = try context.decode(
            DescribeGroupsRequest.self, maximumElements: context.limits.topics)
        let client = context.client
        let groups = body.groups.withFewRepeats
        var commands = groups.map { (group: $0, command: GroupOperation.describeGroup($0, client)) }
        if body.includeHistory { commands += groups.map { ($0, .explainGroup($0)) } }
        context.respond(
            via: manager, groups: commands, needs: .describe,
            row: { (reply) -> Part? in
                switch reply {
                case .explainGroup(let explanation): return .history(explanation)
                case .describeGroup(var row):
                    if context.version >= 3, body.includeAuthorizedOperations, row.errorCode == .none {
                        row.authorizedOperations = context.access.operations(on: .group(row.groupId))
                    }
                    return .row(row)
                default: return nil
                }
            },
            failed: { group, error in
                var row = Row()
                row.groupId = group
                row.errorCode = error
                return .row(row)
            },
            response: { parts in
                var response = DescribeGroupsResponse()
                response.groups = parts.prefix(groups.count).compactMap {
                    if case .row(let row) = $0 { row } else { nil }
                }
                for (index, part) in parts.dropFirst(groups.count).enumerated() {
                    if case .history(let explanation?) = part { response.groups[index].explain(explanation) }
                }
                return response
            })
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
                (row.memberId, row.instanceId) = (member.id.text, member.instanceID?.text)
                (row.clientId, row.clientHost) = (member.clientID.text, member.host)
            }
            return row
        }
        awaitedUntil = explanation.awaitedUntil ?? -1
        awaited = explanation.awaited.map { awaited in
            var row = DescribeGroupsResponse.AwaitedMember()
            (row.memberId, row.instanceId) = (awaited.member.id.text, awaited.member.instanceID?.text)
            (row.clientId, row.clientHost) = (awaited.member.clientID.text, awaited.member.host)
            row.task = awaited.task
            row.since = awaited.since ?? -1
            row.deadline = awaited.deadline ?? -1
            row.lastHeard = awaited.lastHeard ?? -1
            row.sessionEnd = awaited.sessionEnd ?? -1
            return row
        }
    }
}
