import MartletAuthorization
import MartletBrokerCore
import MartletController
import MartletKafkaMessages
import MartletKafkaProtocol
import MartletMetadata

/// RestorePositions, version 0: Martlet's own API, by which the controller gives a group its positions in a restored topic.
enum RestorePositionsHandler {
    static func handle(_ context: RequestContext, service: RemoteStorageService) throws {
        if let denial = context.denial(of: .clusterAction, on: .cluster) {
            return context.respond(RestorePositionsResponse(denial))
        }
        let request = try context.decode(RestorePositionsRequest.self)
        let respond: (RestorePositionsResponse) -> Void = context.respondLater()
        service.positions.serve(request) { respond(RestorePositionsResponse(errorCode: $0)) }
    }
}
