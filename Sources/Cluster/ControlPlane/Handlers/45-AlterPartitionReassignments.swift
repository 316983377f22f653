import MartletAuthorization
import MartletBrokerCore
import MartletController
import MartletKafkaMessages
import MartletKafkaProtocol
import MartletMetadata

/// AlterPartitionReassignments, versions 0 and 1. Version 1 added whether the number of replicas may change.
enum AlterPartitionReassignmentsHandler {
    static func handle(_ context: RequestContext) throws {
        let denial = context.denial(of: .alter, on: .cluster)
        // Only a client that may move partitions gets the memory for all of their replicas.
        let maximumElements = denial == nil ? context.limits.reassignments : context.limits.partitions
        let body = try context.decode(AlterPartitionReassignmentsRequest.self, maximumElements: maximumElements)
        if let denial {
            var response = AlterPartitionReassignmentsResponse(denial)
            response.responses = body.topics.map { topic in
                var row = AlterPartitionReassignmentsResponse.ReassignableTopicResponse()
                row.name = topic.name
                row.partitions = topic.partitions.map { requested in
                    .init(denial) { $0.partitionIndex = requested.partitionIndex }
                }
                return row
            }
            return context.respond(response)
        }
        context.decide { controller, _ in controller.alterPartitionReassignments(body) }
    }
}
