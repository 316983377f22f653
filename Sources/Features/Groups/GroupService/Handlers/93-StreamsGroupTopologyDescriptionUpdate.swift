import MartletAuthorization
import MartletBrokerCore
import MartletGroupCoordinator
import MartletKafkaMessages
import MartletKafkaProtocol
import MartletMetadata

/// StreamsGroupTopologyDescriptionUpdate, version 0 (KIP-1331). Like a heartbeat, it needs the permission to read the
/// group.
enum StreamsGroupTopologyDescriptionUpdateHandler {
    /// For the nodes, and the names in their lists. A real description that can be stored has about half as many, so
    /// the sender of a somewhat larger one gets an error, and not a closed connection. More would take too long to read.
    private static let maximumElements = 25_000

    static func handle(_ context: RequestContext, _ manager: GroupCoordinatorService) throws {
        typealias Response = StreamsGroupTopologyDescriptionUpdateResponse
        let body = try context.decode(
            StreamsGroupTopologyDescriptionUpdateRequest.self, maximumElements: maximumElements)
        context.respond(
            via: manager, group: body.groupId, .updateTopologyDescription(body), needs: .read,
            response: { (reply) -> Response? in
                if case .updateTopologyDescription(let response) = reply { response } else { nil }
            },
            failed: { Response(errorCode: $0) })
    }
}
