import MartletBrokerCore
import MartletConfiguration
import MartletMetadata
import MartletPartitions

/// The `min.insync.replicas` of each topic.
struct InSyncMinimums: Sendable {
    private let image: ClusterImage
    /// For topics without a value of their own.
    private let standard: Int

    init(_ image: ClusterImage, context: BrokerContext) {
        self.image = image
        let settings = image.topicSettings(context.configuration.settings, brokerId: context.nodeID)
        standard = Int(settings.effective(.minInSyncReplicas).text) ?? 1
    }

    subscript(topic: String) -> Int {
        image.configuration(of: .topic(topic))[TopicKey.minInSyncReplicas.name].flatMap { Int($0) } ?? standard
    }

    /// The topics that may acknowledge a record with one copy, although a minimum of two would still allow a restart.
    var unsafeTopics: [String] {
        let topics = image.topics.all.filter { topic in
            self[topic.name] == 1 && topic.partitions.contains { $0.replicas.count - $0.addingReplicas.count >= 3 }
        }
        return topics.map(\.name).sorted()
    }
}
