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
        self.topics = topics
        self.client = client
        self.report = report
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
            let selected = Set(topics.flatMap { $0.chosen(from: moving.keys) })
            let chosen = moving.filter { topics.isEmpty || selected.contains($0.key) }.mapValues(\.replicas)
            guard !chosen.isEmpty else { return unlimit([:]) { completion(.success(.nothingMoving)) } }
            cancel(chosen, completion: completion)
        }
        client.admin.reassignments.list(completion: listed)
    }

    private func cancel(_ replicas: [TopicPartition: [Int32]], completion: @escaping AdminCompletion<Outcome>) {
        let targets = replicas.mapValues { _ in [Int32]?.none }
        let altered = orFail(completion) { (outcomes: PartitionOutcomes) in
            var hasFailed = false
            for partition in outcomes.partitions {
                switch outcomes[partition] {
                case .success: report(.cancelled(partition))
                case .failure(let error) where error.code == .broker(.noReassignmentInProgress):
                    report(.alreadyMoved(partition))
                case .failure(let error):
                    hasFailed = true
                    report(.failed(error))
                }
            }
            unlimit(replicas) { completion(.success(.finished(hadFailures: hasFailed))) }
        }
        client.admin.reassignments.alter(targets, completion: altered)
    }

    /// Asks all brokers, because a move may have ended after its command was interrupted, and left its rates behind.
    private func unlimit(_ replicas: [TopicPartition: [Int32]], completion: @escaping () -> Void) {
        let throttle = ReassignmentThrottle(
            of: replicas, furtherBrokers: Array(client.metadata.brokers.keys), client: client)
        throttle.release { errors in
            for error in errors { report(.failed(error)) }
            completion()
        }
    }
}
