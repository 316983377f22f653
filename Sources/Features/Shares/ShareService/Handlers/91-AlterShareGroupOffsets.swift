import MartletAuthorization
import MartletBrokerCore
import MartletBytes
import MartletController
import MartletGroupCoordinator
import MartletKafkaMessages
import MartletKafkaProtocol
import MartletMetadata
import MartletPartitions
import MartletRuntime

/// AlterShareGroupOffsets, version 0. As in Kafka it creates the group, and accepts offsets outside of the log.
enum AlterShareGroupOffsetsHandler {
    private typealias Response = AlterShareGroupOffsetsResponse
    private typealias Topic = Response.AlterShareGroupOffsetsResponseTopic
    private typealias Row = Response.AlterShareGroupOffsetsResponsePartition

    static func handle(_ context: RequestContext, service: ShareGroupService) throws {
        let body = try context.decode(AlterShareGroupOffsetsRequest.self, maximumElements: context.limits.partitions)
        if let denial = context.denial(of: .read, on: .group(body.groupId)) { return context.respond(Response(denial)) }
        var response = Response()
        var offsets: [TopicIDPartition: Int64] = [:]
        for topic in body.topics {
            let denial = context.denial(of: .read, on: .topic(topic.topicName))
            let entry = denial == nil ? context.topics[topic.topicName] : nil
            let topicID = entry?.id ?? .zero
            var rows: [Row] = []
            for partition in topic.partitions {
                let index = partition.partitionIndex
                guard entry?.route(index) != nil else {
                    let error = denial ?? .noSuchPartition
                    rows.append(Row(partitionIndex: index, errorCode: error.code, errorMessage: error.message))
                    continue
                }
                offsets[TopicIDPartition(topicID: topicID, partition: index)] = partition.startOffset
                rows.append(Row(partitionIndex: index))
            }
            response.responses.append(Topic(topicName: topic.topicName, topicId: topicID, partitions: rows))
        }
        let respond: (Response) -> Void = context.respondLater()
        let resets = ResultCollector<ShareReset>(count: offsets.count) { [response] resets in
            service.changeOffsets(of: body.groupId, by: .alter(resets)) { error in
                respond(error == nil ? response : Response(error))
            }
        }
        context.forEachInSlices(Array(offsets)) { index, entry in
            let reset = ShareReset(partition: entry.key, offset: entry.value)
            addLogHistory(to: reset, of: Name(body.groupId), via: service.environment.router) {
                resets.put($0, at: index)
            }
        }
    }

    /// Asks the leader which records the offset refers to, since the log may lose them before a worker comes. Without a
    /// response the reset goes ahead as it is.
    private static func addLogHistory(
        to reset: ShareReset, of group: Name, via router: ShareRouter, completion: @escaping (ShareReset) -> Void
    ) {
        guard reset.offset > 0 else { return completion(reset) }
        let position = SharePartitionValue(startingAt: reset.offset)
        router.send(.addLogHistory, group: group, partition: reset.partition, payload: position.payload) { result in
            var reset = reset
            reset.logHistory = result.state?.logHistory
            completion(reset)
        }
    }
}

extension ControllerError {
    static let noSuchPartition = ControllerError(.unknownTopicOrPartition, "The topic or the partition does not exist.")
}
