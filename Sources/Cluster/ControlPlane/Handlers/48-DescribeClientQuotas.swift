import MartletAuthorization
import MartletBrokerCore
import MartletBytes
import MartletController
import MartletKafkaMessages
import MartletKafkaProtocol
import MartletMetadata

/// DescribeClientQuotas, versions 0 and 1. Version 1 added flexible encoding.
enum DescribeClientQuotasHandler {
    static func handle(_ context: RequestContext) throws {
        let body = try context.decode(DescribeClientQuotasRequest.self, maximumElements: RequestLimits.settings)
        var response = DescribeClientQuotasResponse()
        do throws(ControllerError) {
            if let denial = context.denial(of: .describeConfigs, on: .cluster) { throw denial }
            let filter = try ClientQuotaFilter(body)
            response.entries = context.image.allClientQuotas.filter { filter.matches($0.entity) }.map { quotas in
                var row = DescribeClientQuotasResponse.EntryData()
                row.entity = quotas.entity.parts.map { part in
                    var shown = DescribeClientQuotasResponse.EntityData()
                    shown.entityType = part.kind.name
                    shown.entityName = part.name?.text
                    return shown
                }
                row.values = quotas.values.sorted { $0.key < $1.key }.map { key, value in
                    var shown = DescribeClientQuotasResponse.ValueData()
                    shown.key = key
                    shown.value = value
                    if body.asksForOrigins {
                        shown.origins = context.image.mirrors.origins(of: .quota(quotas.entity, key: key)) ?? ""
                        shown.owners = context.image.owners(of: .quota(quotas.entity, key: key))
                    }
                    return shown
                }
                return row
            }
        } catch {
            response.errorCode = error.code
            response.errorMessage = error.message
            response.entries = nil
        }
        context.respond(response)
    }
}
