import MartletBrokerCore
import MartletGroupCoordinator
import MartletKafkaMessages
import MartletKafkaProtocol
import MartletMetadata

/// Heartbeat, versions 0 to 4. Version 1 added the throttle time; 3 static members; 4 flexible encoding.
enum HeartbeatHandler {
    static func handle(_ context: RequestContext, _ manager: GroupCoordinatorService) throws {
        let body = try context.decode(HeartbeatRequest.self)
        context.respond(
            via: manager, group: body.groupId, .heartbeat(body, context.client), needs: .read,
            response: { if case .heartbeat(let response) = $0 { response } else { nil } },
            failed: { error in
                var response = HeartbeatResponse()
                // While the coordinator still reads its log, members get no error, so that they do not rejoin.
                if error != .coordinatorLoadInProgress { response.errorCode = error }
                return response
            })
    }
}
