import MartletAuthorization
import MartletBrokerCore
import MartletBytes
import MartletController
import MartletGroupCoordinator
import MartletKafkaMessages
import MartletKafkaProtocol
import MartletMetadata
import MartletPartitions

/// DeleteShareGroupOffsets, version 0.
enum DeleteShareGroupOffsetsHandler {
    private typealias Response = DeleteShareGroupOffsetsResponse
    private typealias Row = Response.DeleteShareGroupOffsetsResponseTopic

    static func handle(_ context: RequestContext, service: ShareGroupService) throws {
        let body = try context.decode(DeleteShareGroupOffsetsRequest.self, maximumElements: context.limits.topics)
        if let denial = context.denial(of: .delete, on: .group(body.groupId)) {
            return context.respond(Response(denial))
        }
        let rows = body.topics.map { makeRow(topic: $0.topicName, context: context) }
        let respond: (Response) -> Void = context.respondLater()
        let topics = Set(rows.map(\.topicId))
        service.administration(of: body.groupId).deletePositions(in: topics) { error in
            respond(error == nil ? Response(responses: rows) : Response(error))
        }
    }

    /// Authorizes and finds a topic. A row with an error has no topic id, so nothing is deleted for it.
    private static func makeRow(topic name: String, context: RequestContext) -> Row {
        let denial = context.denial(of: .read, on: .topic(name))
        guard denial == nil, let topic = context.topics[name] else {
            let error = denial ?? .noSuchPartition
            return Row(topicName: name, errorCode: error.code, errorMessage: error.message)
        }
        return Row(topicName: name, topicId: topic.id)
    }
}
