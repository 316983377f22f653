import MartletAuthorization
import MartletBrokerCore
import MartletController
import MartletCoordination
import MartletGroupCoordinator
import MartletKafkaMessages
import MartletKafkaProtocol
import MartletMetadata
import MartletRuntime

/// ConsumerGroupHeartbeat, versions 0 and 1. Version 1 added regular expressions, and member IDs that clients generate
/// (KIP-848, KIP-1082).
enum ConsumerGroupHeartbeatHandler {
    static func handle(_ context: RequestContext, _ manager: GroupCoordinatorService) throws {
        // The request has the partitions that the member owns, and the topics that it subscribes to, which need not
        // exist.
        let limits = context.limits
        let body = try context.decode(
            ConsumerGroupHeartbeatRequest.self, maximumElements: limits.partitions + limits.topics)
        let denial =
            context.denial(of: .read, on: .group(body.groupId))
            ?? context.denial(ofTopics: body.subscribedTopicNames ?? [])
        if let denial { return context.respond(ConsumerGroupHeartbeatResponse(denial)) }
        let respond: (ConsumerGroupHeartbeatResponse) -> Void = context.respondLater()
        let client = context.client
        func callCoordinator() {
            manager.call(body.groupId, .consumerGroupHeartbeat(body, client)) { outcome in
                var response = ConsumerGroupHeartbeatResponse()
                switch outcome {
                case .success(.consumerGroupHeartbeat(let replied)): response = replied
                case .success: preconditionFailure("the coordinator replied to another command")
                case .failure(let failure): response.errorCode = failure.errorCode
                }
                respond(response)
            }
        }
        guard let pattern = body.subscribedTopicRegex, !pattern.isEmpty else { return callCoordinator() }
        context.shard.loop.run(
            on: context.view.context.searches,
            job: { [topics = context.image.topics] in isCheap(pattern, over: topics) }
        ) { isCheap in
            if isCheap { return callCoordinator() }
            let message = "Matching SubscribedTopicRegex against the names of all topics takes too long: simplify it."
            respond(ConsumerGroupHeartbeatResponse(ControllerError(.invalidRegularExpression, message)))
        }
    }

    /// Tries a pattern before the coordinator matches it on a shard. RE2 usually takes a few nanoseconds for each byte
    /// of a name, but with some patterns ten thousand times as long. An invalid pattern is for the coordinator to refuse.
    private static func isCheap(_ pattern: String, over topics: TopicsImage) -> Bool {
        let end = Interval.threadCPUTime() + .milliseconds(30) + .microseconds(2 * Int64(topics.count))
        guard let compiled = try? Re2Patterns().compile(pattern) else { return true }
        for (index, topic) in topics.all.enumerated() {
            _ = compiled.matches(topic.name)
            if index % 16 == 0, Interval.threadCPUTime() > end { return false }
        }
        return Interval.threadCPUTime() <= end
    }
}
