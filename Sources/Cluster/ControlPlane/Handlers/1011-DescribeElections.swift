import MartletAuthorization
import MartletBrokerCore
import MartletBytes
import MartletController
import MartletKafkaMessages
import MartletKafkaProtocol
import MartletMetadata

/// DescribeElections, version 0: Martlet's own API. Brokers get each other's logs with it, and `doctor` gets the doubts.
enum DescribeElectionsHandler {
    private static let maximumDoubts = 10_000

    static func handle(_ context: RequestContext, service: ElectionService) throws {
        let body = try context.decode(DescribeElectionsRequest.self, maximumElements: ElectionService.batchSize)
        if let denial = context.denial(of: body.partitions.isEmpty ? .describe : .clusterAction, on: .cluster) {
            return context.respond(DescribeElectionsResponse(denial))
        }
        guard !body.partitions.isEmpty else {
            return context.respond(DescribeElectionsResponse(doubts: doubts(context)))
        }
        let respond: (DescribeElectionsResponse) -> Void = context.respondLater()
        service.describeLogs(body) { respond(DescribeElectionsResponse(logs: $0)) }
    }

    private static func doubts(_ context: RequestContext) -> [DescribeElectionsResponse.ElectionDoubt] {
        let image = context.shard.view.image
        var doubts: [DescribeElectionsResponse.ElectionDoubt] = []
        for topic in image.topics.all {
            for (index, state) in topic.partitions.enumerated() {
                let hasLeader = state.leader != .none
                let brokers = hasLeader ? state.doubtedReplicas : awaitedReplicas(of: state, in: image)
                guard !brokers.isEmpty else { continue }
                guard doubts.count < maximumDoubts, context.sees(.describe, on: .topic(topic.name)) else { break }
                doubts.append(
                    .init(
                        topic: topic.name, partitionIndex: Int32(clamping: index), hasLeader: hasLeader,
                        brokers: brokers.map(\.rawValue)))
            }
        }
        return doubts
    }

    /// Empty unless a replica runs that will lead if the others stay away.
    private static func awaitedReplicas(of state: PartitionState, in image: ClusterImage) -> [NodeID] {
        guard image.awaitsComparison(state), state.cleanCandidates.contains(where: image.isActive) else { return [] }
        return state.replicas.filter { !image.isActive($0) }
    }
}
