import Authorization
import BrokerCore
import Bytes
import Controller
import GroupCoordinator
import KafkaMessages
import KafkaProtocol
import Metadata
import Partitions

/// AlterShareGroupOffsets, version 0. As in Kafka it creates the group, and does not compare the offsets with the log.
enum AlterShareGroupOffsetsHandler {
    private typealias Response = AlterShareGroupOffsetsResponse

    static func handle(_ context: RequestContext, _ manager: ShareManager) throws {
        let body = try context.decode(AlterShareGroupOffsetsRequest.self, maximumElements: context.limits.partitions)
        if let denial = context.denial(.read, .group(body.groupId)) { return context.respond(Response(denial)) }
        var (response, offsets) = (Response(), [TopicIDPartition: Int64]())
        for topic in body.topics {
            let denial = context.denial(.read, .topic(topic.topicName))
            let entry = denial == nil ? context.topics[topic.topicName] : nil
            var row = Response.AlterShareGroupOffsetsResponseTopic()
            (row.topicName, row.topicId) = (topic.topicName, entry?.id ?? .zero)
            for partition in topic.partitions {
                let exists = entry?.route(partition.partitionIndex) != nil
                if exists {
                    offsets[TopicIDPartition(topic: row.topicId, partition: partition.partitionIndex)] =
                        partition.startOffset
                }
                row.partitions.append(
                    .init(exists ? nil : denial ?? .noSuchPartition) { $0.partitionIndex = partition.partitionIndex })
            }
            response.responses.append(row)
        }
        context.respond(response, after: .alter(offsets), of: body.groupId, manager)
    }
}

extension ControllerError {
    static let noSuchPartition = ControllerError(.unknownTopicOrPartition, "The topic or the partition does not exist.")
}

extension RequestContext {
    /// Sends the response if the command succeeds, and else one with only the error.
    func respond<Response: KafkaResponse & Outcome>(
        _ response: Response, after command: ShareStateCommand, of group: String, _ manager: ShareManager
    ) {
        let respond: (Response) -> Void = respondLater()
        manager.call(group, command) {
            if case .failure(let error) = $0 { respond(Response(error)) } else { respond(response) }
        }
    }
}
