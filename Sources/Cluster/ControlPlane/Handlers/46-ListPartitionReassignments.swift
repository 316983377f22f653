import MartletAuthorization
import MartletBrokerCore
import MartletBytes
import MartletController
import MartletKafkaMessages
import MartletKafkaProtocol
import MartletMetadata

/// ListPartitionReassignments, version 0. A request without a list of topics requests all.
enum ListPartitionReassignmentsHandler {
    typealias Topic = ListPartitionReassignmentsResponse.OngoingTopicReassignment

    static func handle(_ context: RequestContext) throws {
        let body = try context.decode(
            ListPartitionReassignmentsRequest.self, maximumElements: context.limits.partitions)
        if let denial = context.denial(of: .describe, on: .cluster) {
            return context.respond(ListPartitionReassignmentsResponse(denial))
        }
        var response = ListPartitionReassignmentsResponse()
        response.errorMessage = nil
        let topics = context.image.topics
        if let named = body.topics {
            response.topics = named.compactMap { wanted in
                topics[wanted.name].flatMap { describe($0, wanted.partitionIndexes.compactMap { Int(exactly: $0) }) }
            }
        } else {
            let all = topics.all.compactMap { describe($0, Array($0.partitions.indices)) }
            response.topics = all.sorted { $0.name < $1.name }
        }
        context.respond(response)
    }

    /// nil if none of the partitions moves.
    private static func describe(_ topic: TopicImage, _ partitions: [Int]) -> Topic? {
        var row = Topic()
        row.name = topic.name
        row.partitions = partitions.compactMap { index in
            guard topic.partitions.indices.contains(index), topic.partitions[index].isReassigning else { return nil }
            let state = topic.partitions[index]
            var partition = ListPartitionReassignmentsResponse.OngoingPartitionReassignment()
            partition.partitionIndex = Int32(index)
            partition.replicas = state.replicas.map(\.rawValue)
            partition.addingReplicas = state.addingReplicas.map(\.rawValue)
            partition.removingReplicas = state.removingReplicas.map(\.rawValue)
            return partition
        }
        return row.partitions.isEmpty ? nil : row
    }
}
