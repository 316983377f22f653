import MartletAuthorization
import MartletBrokerCore
import MartletController
import MartletKafkaMessages
import MartletKafkaProtocol
import MartletMetadata

/// UnregisterController, version 0 (KIP-1312). Martlet has no controllers apart from its brokers, so none is registered.
enum UnregisterControllerHandler {
    static func handle(_ context: RequestContext) throws {
        let body = try context.decode(UnregisterControllerRequest.self)
        if let denial = context.denial(of: .alter, on: .cluster) {
            return context.respond(UnregisterControllerResponse(denial))
        }
        let message = "Controller ID \(body.controllerId) is not currently registered."
        context.respond(UnregisterControllerResponse(errorCode: .controllerIdNotRegistered, errorMessage: message))
    }
}
