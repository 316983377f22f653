import MartletBytes
import MartletKafkaClientCore
import MartletKafkaProtocol

/// The requests about queues. A queue is a topic in which a share group has a position.
package struct QueueAdmin {
    private static let prefixSetting = "errors.deadletterqueue.topic.name.prefix"

    let client: Client

    /// Finds the name that `QueueCreation` gives to the dead-letter topic of a queue.
    ///
    /// Brokers write dead letters only to topics with their prefix. A user who may not read it gets the default.
    func deadLetterTopic(of queue: String, completion: @escaping AdminCompletion<String>) {
        let described = orFail(completion) { (cluster: ClusterMetadata) in
            let broker = SettingsOwner.broker(cluster.brokers.keys.min() ?? 0)
            client.admin.settings.describe(of: [broker], names: [Self.prefixSetting]) { results in
                let prefix = (try? results[0].get())?.first?.value ?? ""
                completion(.success((prefix.isEmpty ? NewQueue.defaultDeadLetterPrefix : prefix) + queue))
            }
        }
        client.describeCluster(topics: [], completion: described)
    }

    /// Puts a share group at the first record of each partition in which it has no position. Only then do its jobs count as
    /// lag, or as deleted, before the first worker has come. Workers may be running.
    ///
    /// - Parameter completion: gets the number of those partitions.
    package func start(group: String, in topic: String, completion: @escaping AdminCompletion<Int>) {
        let stored = orFail(completion) { (outcomes: PartitionOutcomes) in
            completion(outcomes.combined.map { outcomes.partitions.count })
        }
        let listed = orFail(completion) { (starts: [TopicPartition: Int64]) in
            let described = orFail(completion) { (progress: [TopicPartition: ShareProgress]) in
                let missing = starts.filter { progress[$0.key] == nil }
                guard !missing.isEmpty else { return completion(.success(0)) }
                // A worker may take a position, and finish jobs, before this request arrives.
                client.admin.groups.setStartOffsets(of: group, to: missing, keepsPositions: true, completion: stored)
            }
            client.admin.groups.progress(ofShareGroup: group, completion: described)
        }
        let found = orFail(completion) { (partitions: [TopicPartition]) in
            client.admin.topics.offsets(of: partitions, at: .earliest, completion: listed)
        }
        client.admin.topics.find(PartitionSelection(topic: topic, partitions: nil), completion: found)
    }
}
