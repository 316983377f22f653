import MartletAuthorization
import MartletBalancing
import MartletBrokerCore
import MartletBytes
import MartletConfiguration
import MartletController
import MartletKafkaMessages
import MartletKafkaProtocol
import MartletMetadata

/// DescribeBalancer, version 0: Martlet's own API for the balancer's plan. It needs the permission to describe the cluster, and
/// only counts the moves of topics that the client may not describe.
enum DescribeBalancerHandler {
    static func handle(_ context: RequestContext, service: BalancerService) throws {
        if let denial = context.denial(of: .describe, on: .cluster) {
            return context.respond(DescribeBalancerResponse(denial))
        }
        _ = try context.decode(DescribeBalancerRequest.self)
        // A broker that is alone has nowhere to move anything.
        guard context.view.image.isShared else { return context.respond(DescribeBalancerResponse()) }
        let respond: (DescribeBalancerResponse) -> Void = context.respondLater()
        service.evaluate { evaluation in
            respond(response(for: evaluation, isVisible: context.access.visibility(of: .topic)))
        }
    }

    private static func response(for evaluation: Balancer.Evaluation, isVisible: (String) -> Bool)
        -> DescribeBalancerResponse
    {
        let moves = evaluation.plan.moves
        let visibleTopics = Set(moves.map(\.partition.topic)).filter(isVisible)
        var response = DescribeBalancerResponse()
        response.isEnabled = evaluation.settings.isEnabled
        response.brokersInMaintenance = evaluation.cluster.brokers.filter(\.isInMaintenance).map(\.id.rawValue).sorted()
        response.moves = moves.filter { visibleTopics.contains($0.partition.topic) }.map { move in
            DescribeBalancerResponse.PlannedMove(
                topic: move.partition.topic, partition: move.partition.partition, replicas: move.from.map(\.rawValue),
                targetReplicas: move.to.map(\.rawValue), size: move.size, reason: move.reason.description,
                isRepair: move.reason.isRepair)
        }
        response.hiddenMoves = Int32(clamping: moves.count - response.moves.count)
        response.obstacles = evaluation.plan.obstacles.map(\.description)
        return response
    }
}
