import MartletAuthorization
import MartletBrokerCore
import MartletController
import MartletKafkaMessages
import MartletKafkaProtocol
import MartletMetadata

/// ElectLeaders, versions 0 to 2. Version 1 added the type of election, and an error for the whole response; 2 flexible
/// encoding.
enum ElectLeadersHandler {
    static func handle(_ context: RequestContext, service: ElectionService) throws {
        let body = try context.decode(ElectLeadersRequest.self, maximumElements: context.limits.partitions)
        if let denial = context.denial(of: .alter, on: .cluster) {
            var response = ElectLeadersResponse()
            if context.version >= 1 { response.errorCode = denial.code }
            response.replicaElectionResults = (body.topicPartitions ?? []).map { topic in
                var row = ElectLeadersResponse.ReplicaElectionResult()
                row.topic = topic.topic
                row.partitionResult = topic.partitions.map { index in .init(denial) { $0.partitionId = index } }
                return row
            }
            return context.respond(response)
        }
        let respond: (ElectLeadersResponse) -> Void = context.respondLater()
        let auditor = context.auditor
        let channel = context.shard.controllerChannel
        service.collectLogs(of: body.partitionsToCompare(in: context.shard.view.image)) { logs in
            channel.decide(within: nil, auditor: auditor) { controller, _, _ in
                controller.electLeaders(body, logs: logs)
            } completion: { response in
                respond(response)
            }
        }
    }
}
