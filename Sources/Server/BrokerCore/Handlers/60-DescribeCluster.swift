import MartletAuthorization
import MartletBytes
import MartletKafkaMessages
import MartletKafkaProtocol
import MartletMetadata
import MartletRuntime

/// DescribeCluster, versions 0 to 2. Version 1 added the type of endpoint; 2 fenced brokers.
enum DescribeClusterHandler {
    private static let brokers: Int8 = 1
    private static let controllers: Int8 = 2

    static func handle(_ context: RequestContext) throws {
        let body = try context.decode(DescribeClusterRequest.self)
        switch body.endpointType {
        case brokers: context.respond(describeBrokers(body, context: context))
        case controllers:
            let message = "this endpoint belongs to a broker, not to a controller"
            context.respond(DescribeClusterResponse(errorCode: .mismatchedEndpointType, errorMessage: message))
        default:
            let message = "there is no endpoint type \(body.endpointType)"
            context.respond(DescribeClusterResponse(errorCode: .unsupportedEndpointType, errorMessage: message))
        }
    }

    private static func describeBrokers(
        _ body: DescribeClusterRequest, context: RequestContext
    ) -> DescribeClusterResponse {
        let view = ClientsView(context)
        var response = DescribeClusterResponse(
            clusterId: context.view.clusterID, controllerId: view.controller.rawValue,
            brokers: view.brokers.map(DescribeClusterResponse.DescribeClusterBroker.init),
            hasMirrors: body.asksForMirrors)
        if body.asksForMirrors { response.registryOrigins = context.image.mirrors.registryOrigins.text }
        if body.includeFencedBrokers { response.brokers += fenced(context) }
        if body.asksForDemotions, context.sees(.describe, on: .cluster) {
            for index in response.brokers.indices {
                let broker = context.image.brokers[NodeID(response.brokers[index].brokerId)]
                response.brokers[index].demotion = broker?.demotion.map { .init($0) }
            }
        }
        if body.includeClusterAuthorizedOperations {
            response.clusterAuthorizedOperations = context.access.operations(on: .cluster)
        }
        return response
    }

    private static func fenced(_ context: RequestContext) -> [DescribeClusterResponse.DescribeClusterBroker] {
        let fenced = context.image.brokers.values.filter(\.isFenced).sorted { $0.id < $1.id }
        return fenced.compactMap { broker in
            guard let endpoint = broker.endpoint(context.listener.name) else { return nil }
            return DescribeClusterResponse.DescribeClusterBroker(
                brokerId: broker.id.rawValue, host: endpoint.host, port: Int32(endpoint.port),
                rack: broker.registration.rack, isFenced: true)
        }
    }
}

extension DescribeClusterResponse.BrokerDemotion {
    fileprivate init(_ demotion: Demotion) {
        self.init(timestamp: demotion.time.timestamp)
        guard let evidence = demotion.evidence else { return }
        symptom = evidence.symptom.rawValue
        measurementMs = evidence.measurement.milliseconds
        witnesses = evidence.witnesses.map(\.rawValue)
        waitMs = evidence.wait.milliseconds
    }
}
