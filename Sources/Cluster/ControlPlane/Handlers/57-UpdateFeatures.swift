import MartletAuthorization
import MartletBrokerCore
import MartletController
import MartletKafkaMessages
import MartletKafkaProtocol
import MartletMetadata

/// UpdateFeatures, versions 0 to 2. Version 1 added types of upgrade, and requests that only validate; 2 removed the
/// rows for each feature from the response.
enum UpdateFeaturesHandler {
    static func handle(_ context: RequestContext) throws {
        let body = try context.decode(UpdateFeaturesRequest.self, maximumElements: RequestLimits.settings)
        if let denial = context.denial(of: .alter, on: .cluster) {
            return context.respond(UpdateFeaturesResponse(denial))
        }
        let version = context.version
        context.decide { controller, _ in controller.updateFeatures(body, version: version) }
    }
}
