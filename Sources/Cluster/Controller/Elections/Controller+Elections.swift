import MartletBugInjection
import MartletBytes
import MartletKafkaMessages
import MartletMetadata

/// What brokers have said of their logs.
public struct CollectedLogs: Sendable {
    /// The brokers that were asked, whether they have responded or not.
    private(set) var askedBrokers: Set<NodeID> = []
    private(set) var logs: [TopicIDPartition: [NodeID: DescribeElectionsResponse.DescribedLog]] = [:]

    public init() {}

    /// - Parameter described: empty if the broker has not responded.
    public mutating func add(_ described: [DescribeElectionsResponse.DescribedLog], of broker: NodeID) {
        askedBrokers.insert(broker)
        for log in described {
            logs[TopicIDPartition(topicID: log.topicId, partition: log.partitionIndex), default: [:]][broker] = log
        }
    }
}

/// The election that ends one leader epoch without a leader.
public struct PendingElection: Hashable, Sendable {
    public let partition: TopicIDPartition
    public let leaderEpoch: LeaderEpoch
}

extension Controller {
    /// Elects the replicas with the best logs, for those of the partitions that await a comparison.
    ///
    /// - Parameter overdue: the elections that wait no longer for absent replicas.
    /// - Returns: the elections that have a candidate, and wait only for absent replicas.
    public func electByComparison(
        _ partitions: [TopicIDPartition], logs: CollectedLogs, overdue: Set<PendingElection>
    ) -> ControllerResult<[PendingElection]> {
        var result = ControllerResult(reply: [PendingElection]())
        var rulesByTopic: [UUID: ElectionRules] = [:]
        for key in partitions {
            guard let topic = image.topics[key.topicID], let state = image.topics[key], image.awaitsComparison(state)
            else { continue }
            let rules = rulesByTopic[topic.id] ?? electionRules(of: topic.name)
            rulesByTopic[topic.id] = rules
            let election = PendingElection(partition: key, leaderEpoch: state.leaderEpoch)
            let comparison = LogComparison(of: key, state: state, rules: rules, logs: logs)
            if let next = comparison.elect(isOverdue: overdue.contains(election)) {
                result.records += records(changing: key, from: state, to: next)
            } else if comparison.isClean {
                result.reply.append(election)
            }
        }
        return result
    }
}

extension ClusterImage {
    var comparesLogs: Bool { formatLevel.comparesLogs && isShared && !PlantedBug.electedWithoutComparison.isOn }

    /// Whether a partition has no leader, and gets one only by a comparison of logs.
    public func awaitsComparison(_ state: PartitionState) -> Bool {
        state.leader == .none && state.hasLogsToCompare && comparesLogs
    }

    public var partitionsAwaitingComparison: [TopicIDPartition] {
        var keys: [TopicIDPartition] = []
        for topic in topics.all {
            for (index, state) in topic.partitions.enumerated() where awaitsComparison(state) {
                keys.append(TopicIDPartition(topicID: topic.id, partition: Int32(clamping: index)))
            }
        }
        return keys
    }
}
