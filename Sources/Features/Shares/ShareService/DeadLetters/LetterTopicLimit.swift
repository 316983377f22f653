import MartletAuthorization
import MartletBrokerCore
import MartletBytes
import MartletController
import MartletMetadata
import MartletPartitions
import MartletShareDelivery

/// Bounds the built-in dead-letter topics that a worker can cause, without the permission to create topics, by inventing groups.
///
/// The topics that the worker may read count as its own, so no owner has to be stored, and other teams are not affected.
final class LetterTopicLimit {
    private typealias Counts = LetterTopicCounts<Requester?>

    private let manager: AccessManager
    private let topics: TopicTable
    private var counts = Counts()

    init(shard: ShardContext) {
        manager = shard.environment.access
        topics = shard.topics
    }

    /// Counts a topic that is about to be created. Returns why it may not be, or nil if it may.
    ///
    /// - Parameter worker: nil if none has fetched from this leader yet. All built-in topics count then.
    func admit(_ topic: String, for worker: ActingUser?) -> String? {
        guard let authorizer = manager.authorizer, !manager.isObserving else { return nil }
        let requester = worker?.requester
        if let requester, authorizer.decide(requester, .create, .cluster).isAllowed { return nil }
        let advice = "set the group's errors.deadletterqueue.topic.name"
        // The worker could not read such a topic, so it would never count.
        guard BuiltInLetterTopic.group(of: topic) != nil else {
            return "the group's name is too long for a built-in dead-letter topic: \(advice)"
        }
        let isAdmitted = counts.admit(topic, for: requester) {
            countTopics(readableBy: requester, authorizer: authorizer)
        }
        guard !isAdmitted else { return nil }
        return "the worker's groups have reached the limit of \(Counts.limit) built-in dead-letter topics: \(advice)"
    }

    /// Has the topics counted again, since other shards create and remove them too.
    func forgetCounts() { counts = Counts() }

    private func countTopics(readableBy requester: Requester?, authorizer: Authorizer) -> Int {
        topics.entries.count { topic in
            guard BuiltInLetterTopic.matches(topic.name) else { return false }
            return requester.map { authorizer.decide($0, .read, .topic(topic.name)).isAllowed } ?? true
        }
    }
}
