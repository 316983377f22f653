import MartletKafkaClientCore
import MartletNetworking

/// A subscription by a regular expression. The client matches the names itself, so it works with both group protocols.
struct TopicPattern: Sendable {
    let text: String
    let discoveryInterval: Interval

    /// The topics whose whole name matches, without the internal ones.
    func topics(in cluster: ClusterMetadata) throws(KafkaError) -> Set<String> {
        // A `Regex` is not `Sendable`, so it is not kept.
        let regex: Regex<AnyRegexOutput>
        do {
            regex = try Regex(text)
        } catch {
            throw KafkaError(.invalidArgument, "the pattern \(text) is not a regular expression: \(error)")
        }
        return Set(cluster.topics.filter { name, topic in !topic.isInternal && name.wholeMatch(of: regex) != nil }.keys)
    }
}
