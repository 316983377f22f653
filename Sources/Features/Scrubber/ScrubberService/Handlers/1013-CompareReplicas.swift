import MartletAuthorization
import MartletBrokerCore
import MartletBytes
import MartletController
import MartletKafkaMessages
import MartletKafkaProtocol
import MartletMetadata

/// CompareReplicas, version 0: Martlet's own API, by which a scrubber gets the digest of another broker's replica.
enum CompareReplicasHandler {
    static func handle(_ context: RequestContext, service: ScrubberService) throws {
        if let denial = context.denial(of: .clusterAction, on: .cluster) {
            return context.respond(CompareReplicasResponse(denial))
        }
        let request = try context.decode(CompareReplicasRequest.self)
        let respond: (CompareReplicasResponse) -> Void = context.respondLater()
        service.callScrubber({ $0.comparer.respond(to: request, completion: $1) }, completion: respond)
    }
}
