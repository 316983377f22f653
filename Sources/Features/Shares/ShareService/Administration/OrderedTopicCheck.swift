import MartletBrokerCore
import MartletBytes
import MartletConfiguration
import MartletController
import MartletCoordination
import MartletKafkaMessages
import MartletKafkaProtocol
import MartletMetadata
import MartletPartitions
import MartletRuntime

/// Refuses new partitions for the topics in which an ordered group has a position, or which are its queue.
///
/// The order of a key is kept within a partition, and producers choose it by the number of partitions. An empty queue is
/// refused too:
///
/// 1. The queue is empty, and gets a second partition.
/// 2. A producer that does not know that yet writes a key's job to the first partition.
/// 3. It learns of the second, and writes the key's next job there. Two workers get the two jobs at once.
struct OrderedTopicCheck {
    let environment: ShareEnvironment
    /// The ordered groups that count.
    let groups: [Name]
    /// Whether an error may name the group.
    let isVisible: (Name) -> Bool

    /// - Parameter completion: gets an error for each topic that is refused. All are, if a coordinator does not respond.
    func run(on topics: [String], completion: @escaping ([String: ControllerError]) -> Void) {
        guard !topics.isEmpty else { return completion([:]) }
        environment.listTopics(of: groups) { results in completion(refusals(of: topics, by: results)) }
    }

    private func refusals(of topics: [String], by results: [(group: Name, result: ShareStateResult)])
        -> [String: ControllerError]
    {
        var readers: [UUID: Name] = [:]
        for (group, result) in results {
            for topicID in result.topicIds { readers[topicID] = group }
        }
        let isComplete = results.allSatisfy { $0.result.errorCode == .none }
        var refusals: [String: ControllerError] = [:]
        for name in topics {
            guard let topic = environment.topics[name] else { continue }
            // A queue's own group begins again at the first job after its offsets were deleted.
            let ownGroup = groups.first { $0 == Name(topic.configuration.queueGroup) }
            let isJobTopic = !topic.configuration.takesDeadLetters
            if let group = readers[topic.id] ?? (isJobTopic ? ownGroup : nil) {
                refusals[name] = refusal(of: name, by: group)
            } else if !isComplete {
                refusals[name] = ControllerError(
                    .coordinatorNotAvailable, "It is not known now whether an ordered share group reads \(name).")
            }
        }
        return refusals
    }

    private func refusal(of topic: String, by group: Name) -> ControllerError {
        let reader = isVisible(group) ? "The share group \(group)" : "A share group"
        return ControllerError(
            .policyViolation,
            """
            \(reader) reads \(topic) in the order of its keys, which more partitions would break. Stop the producers, \
            let the workers finish all jobs, and set martlet.share.order=none while you add partitions. If the group \
            no longer reads the topic, delete its offsets there.
            """)
    }
}

extension ShareEnvironment {
    /// Asks the coordinators in which topics the groups have positions. There is no result if no group has ever existed.
    func listTopics(of groups: [Name], completion: @escaping ([(group: Name, result: ShareStateResult)]) -> Void) {
        guard topics[CoordinatorTopic.groups.name] != nil else { return completion([]) }
        let results = ResultCollector<ShareStateResult>(count: groups.count) { completion(Array(zip(groups, $0))) }
        for (index, group) in groups.enumerated() {
            router.listTopics(of: group) { results.put($0, at: index) }
        }
    }
}
