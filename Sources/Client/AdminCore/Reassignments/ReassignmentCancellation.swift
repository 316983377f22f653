import MartletBytes
import MartletKafkaClientCore
import MartletKafkaProtocol

/// Stops partitions from moving, and removes the limits that were set for their moves.
package struct ReassignmentCancellation {
    package enum Event {
        case cancelled(TopicPartition)
        /// The partition has arrived in the meantime.
        case alreadyMoved(TopicPartition)
        /// A step has failed for a partition, a topic or a broker. The others go on.
        case failed(ClientError)
    }

    package enum Outcome {
        case impossible(ReassignmentPlan.Impossible)
        case nothingMoving
        /// A limit that could not be removed does not count as a failure.
        case finished(hadFailures: Bool)
    }

    private let client: Client
    private let topics: [PartitionSelection]
    private let report: (Event) -> Void

    /// - Parameter topics: if empty, all partitions that are moving.
    package init(of topics: [PartitionSelection], client: Client, report: @escaping (Event) -> Void) {
        (self.topics, self.client, self.report) = (topics, client, report)
    }

    package func start(completion: @escaping AdminCompletion<Outcome>) {
        let found = orFail(completion) { (cluster: ClusterMetadata) in
            for selection in topics {
                let existing = cluster.topics[selection.topic]?.partitions.map(\.index) ?? []
                if let absence = selection.absence(among: existing) {
                    return completion(.success(.impossible(absence)))
                }
            }
            cancelMoving(completion: completion)
        }
        client.describeCluster(topics: topics.map(\.topic), completion: found)
    }

    private func cancelMoving(completion: @escaping AdminCompletion<Outcome>) {
        let listed = orFail(completion) { (moving: [TopicPartition: OngoingReassignment]) in
            let chosen = topics.isEmpty ? Array(moving.keys) : topics.flatMap { $0.chosen(from: moving.keys) }
            guard !chosen.isEmpty else { return completion(.success(.nothingMoving)) }
            cancel(Set(chosen), areAll: chosen.count == moving.count, completion: completion)
        }
        client.admin.reassignments.list(completion: listed)
    }

    /// - Parameter areAll: whether no other partition is moving.
    private func cancel(_ partitions: Set<TopicPartition>, areAll: Bool, completion: @escaping AdminCompletion<Outcome>)
    {
        let targets = Dictionary(uniqueKeysWithValues: partitions.map { ($0, [Int32]?.none) })
        let altered = orFail(completion) { (outcomes: [TopicPartition: Result<Void, ClientError>]) in
            var hasFailed = false
            for (partition, outcome) in outcomes.sorted(by: { $0.key < $1.key }) {
                switch outcome {
                case .success: report(.cancelled(partition))
                case .failure(let error) where error.code == .broker(.noReassignmentInProgress):
                    report(.alreadyMoved(partition))
                case .failure(let error):
                    hasFailed = true
                    report(.failed(error))
                }
            }
            unlimit(partitions, areAll: areAll) { completion($0.map { .finished(hadFailures: hasFailed) }) }
        }
        client.admin.reassignments.alter(targets, completion: altered)
    }

    /// Removes the limits of the topics, and those of the brokers if nothing else is moving.
    private func unlimit(_ partitions: Set<TopicPartition>, areAll: Bool, completion: @escaping AdminCompletion<Void>) {
        let described = orFail(completion) { (brokers: [RegisteredBroker]) in
            let running = areAll ? brokers.filter { !$0.isFenced }.map(\.id) : []
            let changes = ReassignmentThrottle.remove(topics: partitions.map(\.topic), brokers: running)
            client.admin.settings.apply(changes[...]) { errors in
                for error in errors { report(.failed(error)) }
                completion(.success(()))
            }
        }
        client.admin.cluster.describeBrokers(completion: described)
    }
}
