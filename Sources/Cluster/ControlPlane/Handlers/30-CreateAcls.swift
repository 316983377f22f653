import MartletBrokerCore
import MartletController
import MartletKafkaMessages
import MartletKafkaProtocol
import MartletMetadata

/// CreateAcls, versions 1 to 3. Version 2 added flexible encoding; 3 users as resources.
enum CreateAclsHandler {
    static func handle(_ context: RequestContext) throws {
        let body = try context.decode(CreateAclsRequest.self, maximumElements: RequestLimits.settings)
        if let denial = context.denialOfAcls(.alter) {
            var response = CreateAclsResponse()
            response.results = body.creations.map { _ in .init(denial) }
            return context.respond(response)
        }
        context.decide { controller, _ in controller.createAcls(body) }
    }
}
