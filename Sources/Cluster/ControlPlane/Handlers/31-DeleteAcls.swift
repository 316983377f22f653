import MartletBrokerCore
import MartletController
import MartletKafkaMessages
import MartletKafkaProtocol
import MartletMetadata

/// DeleteAcls, versions 1 to 3. Version 2 added flexible encoding; 3 users as resources.
enum DeleteAclsHandler {
    static func handle(_ context: RequestContext) throws {
        let body = try context.decode(DeleteAclsRequest.self, maximumElements: RequestLimits.settings)
        if let denial = context.denialOfAcls(.alter) {
            var response = DeleteAclsResponse()
            response.filterResults = body.filters.map { _ in .init(denial) }
            return context.respond(response)
        }
        context.decide { controller, _ in controller.deleteAcls(body) }
    }
}
