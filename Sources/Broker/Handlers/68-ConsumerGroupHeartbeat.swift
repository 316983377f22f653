import Authorization
import Controller
import GroupCoordinator
import KafkaProtocol
import KafkaProtocolMore
import Metadata

/// ConsumerGroupHeartbeat, versions 0 and 1. Version 1 added regular expressions, and member IDs that clients generate
/// (KIP-848, KIP-1082).
enum ConsumerGroupHeartbeatHandler {
    static func handle(_ context: RequestContext) throws {
        // The request has the partitions that the member owns, and the topics that it subscribes to, which need not
        // exist.
        let limits = context.limits
        let body = try context.decode(
            ConsumerGroupHeartbeatRequest.self, maximumElements: limits.partitions + limits.topics)
        let denial =
            context.denial(.read, .group(body.groupId))
            ?? body.subscribedTopicNames?.compactMap { context.denial(.describe, .topic($0)) }.first
        if let denial { return context.answer(ConsumerGroupHeartbeatResponse(denial)) }
        context.answer(
            byGroup: body.groupId, .consumerGroupHeartbeat(body, context.client), needs: .read,
            response: { if case .consumerGroupHeartbeat(let response) = $0 { response } else { nil } },
            failed: { error in
                var response = ConsumerGroupHeartbeatResponse()
                response.errorCode = error.rawValue
                return response
            })
    }
}
