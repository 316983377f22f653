import MartletAuthorization
import MartletBrokerCore
import MartletController
import MartletKafkaMessages
import MartletKafkaProtocol
import MartletMetadata

/// AlterClientQuotas, versions 0 and 1. Version 1 added flexible encoding.
enum AlterClientQuotasHandler {
    static func handle(_ context: RequestContext) throws {
        let body = try context.decode(AlterClientQuotasRequest.self, maximumElements: RequestLimits.settings)
        if let denial = context.denial(of: .alterConfigs, on: .cluster) {
            var response = AlterClientQuotasResponse()
            response.entries = body.entries.map { entry in
                var row = AlterClientQuotasResponse.EntryData(denial)
                row.entity = entry.entity.map { part in
                    AlterClientQuotasResponse.EntityData(entityType: part.entityType, entityName: part.entityName)
                }
                return row
            }
            return context.respond(response)
        }
        context.decide { controller, _ in controller.alterClientQuotas(body) }
    }
}
