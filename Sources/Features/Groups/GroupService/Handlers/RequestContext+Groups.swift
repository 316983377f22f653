import MartletAuthorization
import MartletBrokerCore
import MartletBytes
import MartletConfiguration
import MartletController
import MartletCoordination
import MartletGroupCoordinator
import MartletKafkaMessages
import MartletKafkaProtocol
import MartletMetadata
import MartletPartitions
import MartletRuntime

extension RequestContext {
    /// The client that sent the request, as groups remember it.
    var client: GroupClient {
        GroupClient(
            version: version, clientID: request.clientID, host: "/\(session.connection.peer.hostText)",
            owner: stateOwner,
            seesTopic: access.visibility(of: .topic))
    }

    /// Submits a command to a group's coordinator, and responds with its result.
    ///
    /// - Parameters:
    ///   - waitsForMembers: whether the reply may take as long as a rebalance. The permission is then checked again before it is sent.
    ///   - response: makes the response from the coordinator's reply; nil if that is the reply to another command.
    ///   - failed: makes the response if the client lacks the right, or there is no coordinator.
    func respond<Response: KafkaResponse>(
        via manager: GroupCoordinatorService, group: String, _ command: GroupOperation, needs operation: AclOperation,
        waitsForMembers: Bool = false, response: @escaping (GroupReply) -> Response?,
        failed: @escaping (ErrorCode) -> Response
    ) {
        guard may(operation, on: .group(group)) else { return self.respond(failed(.groupAuthorizationFailed)) }
        let respond: (Response) -> Void = respondLater()
        manager.call(group, command) { outcome in
            if waitsForMembers, !sees(operation, on: .group(group)) {
                return respond(failed(.groupAuthorizationFailed))
            }
            respond(outcome.settled(response, failed))
        }
    }

    /// Submits a command to the coordinator of each of several groups, and responds when all have finished.
    ///
    /// - Parameters:
    ///   - row: makes a group's row of the response from the coordinator's reply; nil if that is the reply to another
    ///     command.
    ///   - failed: makes the row of a group to which the client lacks the right, or that has no coordinator.
    func respond<Row, Response: KafkaResponse>(
        via manager: GroupCoordinatorService, groups: [String], command: @escaping (String) -> GroupOperation,
        needs operation: AclOperation,
        row: @escaping (GroupReply) -> Row?, failed: @escaping (String, ErrorCode) -> Row,
        response: @escaping ([Row]) -> Response
    ) {
        respond(toEach: groups, group: { $0 }, needs: operation, failed: failed, response: response) {
            group, completion in
            manager.call(group, command(group)) { outcome in
                completion(outcome.settled(row) { failed(group, $0) })
            }
        }
    }

    /// Responds with one row for each item of a request, in their order. Many items are spread over several ticks.
    ///
    /// - Parameters:
    ///   - group: the group that an item is about.
    ///   - failed: makes the row of a group for which the client lacks the permission.
    ///   - makeRow: gets the row of any other group, at once or later.
    package func respond<Item, Row, Response: KafkaResponse>(
        toEach items: [Item], group: @escaping (Item) -> String, needs operation: AclOperation,
        failed: @escaping (Item, ErrorCode) -> Row, response: @escaping ([Row]) -> Response,
        makeRow: @escaping (Item, _ completion: @escaping (Row) -> Void) -> Void
    ) {
        let rows = ResultCollector<Row>(count: items.count, completion: respondLater(withRows: response))
        forEachInSlices(items) { index, item in
            if may(operation, on: .group(group(item))) {
                makeRow(item) { rows.put($0, at: index) }
            } else {
                rows.put(failed(item, .groupAuthorizationFailed), at: index)
            }
        }
    }
}

extension RequestLimits {
    /// For JoinGroup and SyncGroup, whose contents have to fit into one batch of the topic with the groups.
    static func groupBytes(_ topics: TopicTable) -> Int {
        RequestLimits(topics).bytes + (topics[CoordinatorTopic.groups.name]?.configuration.maxMessageBytes ?? 0)
    }
}

extension Result where Success == GroupReply, Failure == CoordinatorFailure {
    /// The part of the response that stands for this reply or failure.
    func settled<Part>(_ part: (GroupReply) -> Part?, _ failed: (ErrorCode) -> Part) -> Part {
        switch self {
        case .success(let reply):
            guard let part = part(reply) else { preconditionFailure("the coordinator replied to another command") }
            return part
        case .failure(let failure): return failed(failure.errorCode)
        }
    }
}

/// A group in the response of ConsumerGroupDescribe, ShareGroupDescribe or StreamsGroupDescribe.
protocol ModernGroupDescription: Outcome {
    /// nil for the reply to another command.
    init?(_ reply: GroupReply)
    var groupId: String { get set }
    var authorizedOperations: Int32 { get set }
    /// The topics that a client has to be allowed to see.
    var topics: [String] { get }
}

extension RequestContext {
    func describe<Response: KafkaResponse, Row: ModernGroupDescription>(
        _ groups: [String], via manager: GroupCoordinatorService, _ command: @escaping (String) -> GroupOperation,
        withOperations: Bool,
        messages: [ErrorCode: String] = [:],
        into rows: WritableKeyPath<Response, [Row]>
    ) {
        respond(via: manager, groups: groups.withFewRepeats, command: command, needs: .describe) {
            (reply) -> Row? in
            guard var row = Row(reply) else { return nil }
            if let denial = denial(ofTopics: Set(row.topics)) { return Row(denial) { $0.groupId = row.groupId } }
            if withOperations, row.errorCode == .none {
                row.authorizedOperations = access.operations(on: .group(row.groupId))
            }
            return row
        } failed: { group, error in
            Row(nil) {
                $0.groupId = group
                $0.errorCode = error
                $0.errorMessage = messages[error]
            }
        } response: {
            var response = Response()
            response[keyPath: rows] = $0
            return response
        }
    }

    /// nil if the client may describe all of them.
    func denial(ofTopics topics: some Sequence<String>) -> ControllerError? {
        topics.compactMap { denial(of: .describe, on: .topic($0)) }.first
    }
}
