import MartletAuthorization
import MartletBrokerCore
import MartletController
import MartletKafkaMessages
import MartletKafkaProtocol
import MartletMetadata

/// UnregisterBroker, version 0.
enum UnregisterBrokerHandler {
    static func handle(_ context: RequestContext) throws {
        let body = try context.decode(UnregisterBrokerRequest.self)
        if let denial = context.denial(of: .alter, on: .cluster) {
            return context.respond(UnregisterBrokerResponse(denial))
        }
        context.decide { controller, _ in controller.unregisterBroker(body) }
    }
}
