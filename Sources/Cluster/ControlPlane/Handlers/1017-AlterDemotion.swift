import MartletAuthorization
import MartletBrokerCore
import MartletController
import MartletKafkaMessages
import MartletKafkaProtocol
import MartletMetadata
import MartletRuntime

/// AlterDemotion, version 0. This API is Martlet's own.
enum AlterDemotionHandler {
    static func handle(_ context: RequestContext) throws {
        let body = try context.decode(AlterDemotionRequest.self)
        if let denial = context.denial(of: .alter, on: .cluster) {
            return context.respond(AlterDemotionResponse(denial))
        }
        let now = context.shard.loop.wallTime
        context.decide { controller, _ in controller.alterDemotion(body, now: now) }
    }
}
