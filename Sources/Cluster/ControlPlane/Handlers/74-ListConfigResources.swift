import MartletAuthorization
import MartletBrokerCore
import MartletBytes
import MartletController
import MartletKafkaMessages
import MartletKafkaProtocol
import MartletMetadata

/// ListConfigResources, versions 0 and 1. Version 0 lists client metrics only; version 1 lists the requested types, or
/// all types if none is named.
enum ListConfigResourcesHandler {
    /// Kafka's numbers for topics, brokers, brokers' loggers, client metrics and groups.
    private static let types: [Int8] = [2, 4, 8, 16, 32]

    static func handle(_ context: RequestContext) throws {
        let body = try context.decode(ListConfigResourcesRequest.self, maximumElements: RequestLimits.settings)
        var response = ListConfigResourcesResponse()
        let wanted: [Int8] = context.version == 0 ? [16] : body.resourceTypes.isEmpty ? types : body.resourceTypes
        if let denial = context.denial(of: .describeConfigs, on: .cluster) {
            response.errorCode = denial.code
        } else if wanted.allSatisfy(types.contains) {
            response.configResources = types.filter(wanted.contains).flatMap { type in
                names(of: type, context).map { name in
                    var row = ListConfigResourcesResponse.ConfigResource()
                    row.resourceName = name
                    row.resourceType = type
                    return row
                }
            }
        } else {
            response.errorCode = .unsupportedVersion
        }
        context.respond(response)
    }

    private static func names(of type: Int8, _ context: RequestContext) -> [String] {
        let image = context.image
        switch type {
        case 2: return image.topics.all.map(\.name).sorted()
        case 4, 8: return image.brokers.keys.sorted().map(\.description)
        default: return image.configuredResources.filter { $0.kind.rawValue == type }.map(\.name).sorted().map(\.text)
        }
    }
}
