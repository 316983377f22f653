import Authorization
import Bytes
import KafkaMessages
import KafkaProtocol
import Metadata
import Mirroring

/// DescribeCluster, versions 0 to 2. Version 1 added the type of endpoint; 2 fenced brokers.
enum DescribeClusterHandler {
    private static let brokers: Int8 = 1
    private static let controllers: Int8 = 2

    static func handle(_ context: RequestContext) throws {
        let body = try context.decode(DescribeClusterRequest.self)
        var response = DescribeClusterResponse()
        switch body.endpointType {
        case brokers: break
        case controllers:
            response.errorCode = .mismatchedEndpointType
            response.errorMessage = "this endpoint belongs to a broker, not to a controller"
            return context.respond(response)
        default:
            response.errorCode = .unsupportedEndpointType
            response.errorMessage = "there is no endpoint type \(body.endpointType)"
            return context.respond(response)
        }
        response.clusterId = context.view.clusterID
        response.hasMirrors = body.asksForMirrors
        if body.asksForMirrors { response.registryOrigins = context.image.mirrors.registryOrigins.text }
        let view = ClientsView(context)
        response.controllerId = view.controller.rawValue
        response.brokers = view.brokers.map(DescribeClusterResponse.DescribeClusterBroker.init)
        if body.includeFencedBrokers { response.brokers += fenced(context) }
        if body.includeClusterAuthorizedOperations {
            response.clusterAuthorizedOperations = context.access.operations(on: .cluster)
        }
        context.respond(response)
    }

    private static func fenced(_ context: RequestContext) -> [DescribeClusterResponse.DescribeClusterBroker] {
        context.image.brokers.values.filter(\.isFenced).sorted { $0.id < $1.id }.compactMap { broker in
            guard let endpoint = broker.endpoint(context.listener.name) else { return nil }
            var row = DescribeClusterResponse.DescribeClusterBroker()
            row.brokerId = broker.id.rawValue
            row.host = endpoint.host
            row.port = Int32(endpoint.port)
            row.rack = broker.registration.rack
            row.isFenced = true
            return row
        }
    }
}
