import MartletBrokerCore
import MartletBytes
import MartletCollections
import MartletMetadata

extension MirrorsImage {
    /// What the broker logs about producers of the topics that are still mirrored, by the topics' IDs. Their batches
    /// get a retriable error, so the producers themselves only wait.
    var producerWarnings: [UUID: TopicWarning] {
        var warnings: [UUID: TopicWarning] = [:]
        for (id, topic) in topics where !topic.isPromoted {
            warnings[id] = TopicWarning(
                message: "a producer waits for a topic that is still mirrored from another cluster",
                advice: "write to the source, or end the mirroring by 'martlet mirror promote \(topic.mirror)'")
        }
        return warnings
    }
}
