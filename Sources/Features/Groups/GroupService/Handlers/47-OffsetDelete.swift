import MartletAuthorization
import MartletBrokerCore
import MartletGroupCoordinator
import MartletKafkaMessages
import MartletKafkaProtocol
import MartletMetadata

/// OffsetDelete, version 0.
enum OffsetDeleteHandler {
    static func handle(_ context: RequestContext, _ manager: GroupCoordinatorService) throws {
        var body = try context.decode(
            OffsetDeleteRequest.self, maximumElements: context.limits.partitions)
        var refused: [OffsetDeleteResponse.OffsetDeleteResponseTopic] = body.topics.removeRefused {
            context.may(.read, on: .topic($0.name)) ? nil : .init($0, .topicAuthorizationFailed)
        }
        let (known, missing) = body.topics.split(by: context.topics)
        body.topics = known
        refused += missing.map { .init($0, .unknownTopicOrPartition) }
        context.respond(
            via: manager, group: body.groupId, .deleteOffsets(body), needs: .delete,
            response: { (reply) -> OffsetDeleteResponse? in
                guard case .deleteOffsets(var response) = reply else { return nil }
                if response.errorCode == .none { response.topics.merge(refused) }
                return response
            },
            failed: { error in
                var response = OffsetDeleteResponse()
                response.errorCode = error
                return response
            })
    }
}

extension OffsetDeleteResponse.OffsetDeleteResponseTopic {
    fileprivate init(_ topic: OffsetDeleteRequest.OffsetDeleteRequestTopic, _ error: ErrorCode) {
        self.init()
        name = topic.name
        partitions = topic.partitions.map { partition in
            var row = OffsetDeleteResponse.OffsetDeleteResponsePartition()
            row.partitionIndex = partition.partitionIndex
            row.errorCode = error
            return row
        }
    }
}
