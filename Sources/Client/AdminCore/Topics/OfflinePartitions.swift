import MartletBytes
import MartletKafkaClientCore

/// What commands say about partitions without a leader.
package enum OfflinePartitions {
    /// - Parameter awaited: the brokers that its election waits for.
    package static func state(_ partition: TopicPartition, awaited: [Int32]) -> String {
        awaited.isEmpty
            ? "\(partition) has no replica that is known to have all records"
            : "\(partition) waits for broker \(awaited.map { "\($0)" }.joined(separator: " or "))"
    }

    /// The steps that give a partition a leader if no complete replica comes back.
    ///
    /// - Parameter hint: completes a command line.
    package static func wayOut(topic: String, hint: (String) -> String = { $0 }) -> [String] {
        [
            "start all brokers that you can; below format level 2, stop those whose replica is worse than another",
            hint("martlet config set --topic \(topic) unclean.leader.election.enable=true"),
            "when there is a leader: " + hint("martlet config unset --topic \(topic) unclean.leader.election.enable"),
        ]
    }
}

extension ClusterMetadata {
    /// The topics that have a partition without a leader.
    package var offlineTopics: [String] {
        topics.values.filter { topic in topic.partitions.contains { $0.leader == nil } }.map(\.name)
    }
}
