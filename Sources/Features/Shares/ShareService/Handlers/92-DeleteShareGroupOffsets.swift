import Authorization
import BrokerCore
import Bytes
import Controller
import GroupCoordinator
import KafkaMessages
import KafkaProtocol
import Metadata
import Partitions

/// DeleteShareGroupOffsets, version 0.
enum DeleteShareGroupOffsetsHandler {
    static func handle(_ context: RequestContext, _ manager: ShareManager) throws {
        let body = try context.decode(DeleteShareGroupOffsetsRequest.self, maximumElements: context.limits.topics)
        var response = DeleteShareGroupOffsetsResponse(context.denial(.delete, .group(body.groupId)))
        guard response.errorCode == .none else { return context.respond(response) }
        response.responses = body.topics.map { topic in
            let denial = context.denial(.read, .topic(topic.topicName))
            let id = denial == nil ? context.topics[topic.topicName]?.id : nil
            return .init(id == nil ? denial ?? .noSuchPartition : nil) {
                ($0.topicName, $0.topicId) = (topic.topicName, id ?? .zero)
            }
        }
        let respond: (DeleteShareGroupOffsetsResponse) -> Void = context.respondLater()
        let topics = Set(response.responses.map(\.topicId))
        manager.changeOffsets(of: body.groupId, by: .delete(topics: topics)) { [response] error in
            respond(error == nil ? response : DeleteShareGroupOffsetsResponse(error))
        }
    }
}
