import MartletAuthorization
import MartletBrokerCore
import MartletController
import MartletKafkaMessages
import MartletKafkaProtocol
import MartletMetadata

/// DescribeLoad, version 0: Martlet's own API, by which the balancer learns the sizes and the traffic of another broker.
enum DescribeLoadHandler {
    static func handle(_ context: RequestContext, service: BalancerService) throws {
        if let denial = context.denial(of: .clusterAction, on: .cluster) {
            return context.respond(DescribeLoadResponse(denial))
        }
        _ = try context.decode(DescribeLoadRequest.self)
        let respond: (DescribeLoadResponse) -> Void = context.respondLater()
        service.describeLoad { response in
            respond(response ?? DescribeLoadResponse(ControllerError(.kafkaStorageError, "A disk does not respond.")))
        }
    }
}
