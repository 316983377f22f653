import Authorization
import BrokerCore
import Bytes
import Controller
import GroupCoordinator
import KafkaMessages
import KafkaProtocol
import Metadata
import Partitions
import Runtime

/// AlterShareGroupOffsets, version 0. As in Kafka it creates the group, and accepts offsets outside of the log.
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
        let respond: (Response) -> Void = context.respondLater()
        let resets = ResultCollector<ShareReset>(count: offsets.count) { [response] resets in
            manager.changeOffsets(of: body.groupId, by: .alter(resets)) { error in
                respond(error == nil ? response : Response(error))
            }
        }
        context.forEachInSlices(Array(offsets)) { index, entry in
            let reset = ShareReset(partition: entry.key, offset: entry.value)
            addLogHistory(to: reset, of: Name(body.groupId), via: manager.environment.router) {
                resets.put($0, at: index)
            }
        }
    }

    /// Asks the leader which records the offset refers to, since the log may lose them before a worker comes. Without a response the
    /// reset goes ahead as it is.
    private static func addLogHistory(
        to reset: ShareReset, of group: Name, via router: ShareRouter, then: @escaping (ShareReset) -> Void
    ) {
        guard reset.offset > 0 else { return then(reset) }
        let key = PartitionKey(topicID: reset.partition.topic, partition: reset.partition.partition)
        router.send(.addLogHistory, group, key, SharePartitionValue(startingAt: reset.offset).payload) { result in
            var reset = reset
            reset.logHistory = result.state?.logHistory
            then(reset)
        }
    }
}

extension ControllerError {
    static let noSuchPartition = ControllerError(.unknownTopicOrPartition, "The topic or the partition does not exist.")
}
