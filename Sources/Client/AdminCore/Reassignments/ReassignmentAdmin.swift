import MartletBytes
import MartletKafkaClientCore
import MartletKafkaMessages
import MartletKafkaProtocol
import MartletNetworking

/// A partition whose replicas move to other brokers.
public struct OngoingReassignment: Sendable, Equatable {
    /// All present replicas: those that stay, those that are added and those that will be removed.
    public let replicas: [Int32]
    public let adding: [Int32]
    public let removing: [Int32]

    public init(replicas: [Int32], adding: [Int32], removing: [Int32]) {
        self.replicas = replicas
        self.adding = adding
        self.removing = removing
    }

    /// The replicas that the partition will have.
    public var target: [Int32] { replicas.filter { !removing.contains($0) } }
}

/// Moves partitions between brokers, and elects their leaders.
public struct ReassignmentAdmin {
    package let client: Client

    /// Moves partitions to other replicas, the preferred leader first; nil cancels what is under way. The brokers replicate the
    /// records, which takes its time: `list` tells when that is over.
    public func alter(
        _ targets: [TopicPartition: [Int32]?],
        completion: @escaping AdminCompletion<PartitionOutcomes>
    ) {
        send(AlterPartitionReassignmentsRequest(), for: targets, completion: completion)
    }

    /// - Parameter options: a request without topics.
    func send(
        _ options: AlterPartitionReassignmentsRequest, for targets: [TopicPartition: [Int32]?],
        completion: @escaping AdminCompletion<PartitionOutcomes>
    ) {
        var request = options
        request.timeoutMs = Int32(clamping: client.configuration.requestTimeout.milliseconds)
        request.topics = targets.keys.byTopic.map { topic, partitions in
            var entry = AlterPartitionReassignmentsRequest.ReassignableTopic()
            entry.name = topic
            entry.partitions = partitions.map { index in
                var partition = AlterPartitionReassignmentsRequest.ReassignablePartition()
                partition.partitionIndex = index
                partition.replicas = targets[TopicPartition(topic: topic, partition: index)] ?? nil
                return partition
            }
            return entry
        }
        let what = "moving partitions"
        client.send(
            request, to: .controller, refusal: { $0.errorCode.retriedByAdministration }
        ) { result in
            completion(
                result.flatMap { response in
                    guard response.errorCode == .none else {
                        return .failure(ClientError(response.errorCode, response.errorMessage, doing: what))
                    }
                    let rows = response.responses.flatMap { topic in
                        topic.partitions.map {
                            PartitionOutcomes.Row(
                                topic: topic.name, partition: $0.partitionIndex, errorCode: $0.errorCode,
                                errorMessage: $0.errorMessage)
                        }
                    }
                    let outcomes = PartitionOutcomes(requested: targets.keys, rows: rows) { "\(what): \($0)" }
                    return .success(outcomes)
                })
        }
    }

    /// Lists the partitions whose replicas move at present.
    ///
    /// - Parameter destination: the broker that gets the request. Other brokers than the controller may learn of a move a moment later.
    public func list(
        at destination: Destination = .controller,
        completion: @escaping (Result<[TopicPartition: OngoingReassignment], ClientError>) -> Void
    ) {
        var request = ListPartitionReassignmentsRequest()
        request.timeoutMs = Int32(clamping: client.configuration.requestTimeout.milliseconds)
        request.topics = nil
        client.send(
            request, to: destination, refusal: { $0.errorCode.retriedByAdministration }
        ) { result in
            completion(
                result.flatMap { response in
                    guard response.errorCode == .none else {
                        let what = "listing the partitions that move"
                        return .failure(ClientError(response.errorCode, response.errorMessage, doing: what))
                    }
                    var found: [TopicPartition: OngoingReassignment] = [:]
                    for topic in response.topics {
                        for row in topic.partitions {
                            found[TopicPartition(topic: topic.name, partition: row.partitionIndex)] =
                                OngoingReassignment(
                                    replicas: row.replicas, adding: row.addingReplicas, removing: row.removingReplicas)
                        }
                    }
                    return .success(found)
                })
        }
    }

    /// Makes the preferred replicas of partitions their leaders.
    ///
    /// A partition whose preferred replica already leads counts as a success.
    public func electPreferredLeaders(
        of partitions: [TopicPartition],
        completion: @escaping AdminCompletion<PartitionOutcomes>
    ) {
        var request = ElectLeadersRequest()
        request.timeoutMs = Int32(clamping: client.configuration.requestTimeout.milliseconds)
        request.topicPartitions = partitions.byTopic.map { topic, partitions in
            var entry = ElectLeadersRequest.TopicPartitions()
            entry.topic = topic
            entry.partitions = partitions
            return entry
        }
        let what = "electing leaders"
        client.send(
            request, to: .controller, refusal: { $0.errorCode.retriedByAdministration }
        ) { result in
            completion(
                result.flatMap { response in
                    guard response.errorCode == .none else {
                        return .failure(ClientError(response.errorCode, doing: what))
                    }
                    let rows = response.replicaElectionResults.flatMap { topic in
                        topic.partitionResult.map { row in
                            let isLeader = row.errorCode == .electionNotNeeded
                            return PartitionOutcomes.Row(
                                topic: topic.topic, partition: row.partitionId,
                                errorCode: isLeader ? .none : row.errorCode, errorMessage: row.errorMessage)
                        }
                    }
                    let outcomes = PartitionOutcomes(requested: partitions, rows: rows) { "\(what): \($0)" }
                    return .success(outcomes)
                })
        }
    }
}
