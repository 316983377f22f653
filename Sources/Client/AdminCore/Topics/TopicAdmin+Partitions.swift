import MartletBytes
import MartletKafkaClientCore
import MartletKafkaMessages
import MartletKafkaProtocol
import MartletNetworking

extension TopicAdmin {
    package typealias DescribedPartition = DescribeTopicPartitionsResponse.DescribeTopicPartitionsResponsePartition

    /// Gives a topic more partitions.
    ///
    /// - Parameters:
    ///   - count: of partitions altogether.
    ///   - assignment: the brokers of each new partition. Nil leaves them to the broker.
    ///   - validateOnly: only finds out whether they would be added.
    public func createPartitions(
        of topic: String, count: Int32, assignment: [[Int32]]? = nil, validateOnly: Bool = false,
        completion: @escaping (Result<Void, ClientError>) -> Void
    ) {
        var request = CreatePartitionsRequest()
        request.validateOnly = validateOnly
        request.timeoutMs = Int32(clamping: client.configuration.requestTimeout.milliseconds)
        var entry = CreatePartitionsRequest.CreatePartitionsTopic()
        entry.name = topic
        entry.count = count
        entry.assignments = assignment?.map { CreatePartitionsRequest.CreatePartitionsAssignment(brokerIds: $0) }
        request.topics = [entry]
        client.change(
            request, subject: topic, doing: "adding partitions to topic \(topic)",
            outcome: { $0.results.first.map { ChangeResult($0.errorCode, $0.errorMessage) } }, completion: completion)
    }

    /// Waits some seconds at most until each broker knows so many partitions of a topic. They learn of a change one by one.
    package func awaitPartitions(of topic: String, count: Int, completion: @escaping () -> Void) {
        let request = MetadataRequest(topics: [.init(name: topic)], allowAutoTopicCreation: false)
        func lag(_ response: MetadataResponse) -> ErrorCode {
            guard let row = response.topics.first, row.partitions.count < count else { return .none }
            return row.errorCode == .none ? .unknownTopicOrPartition : row.errorCode
        }
        let nodes = client.metadata.brokers.keys
        let responses = ResultCollector<Void>(count: nodes.count) { _ in completion() }
        for (index, node) in nodes.enumerated() {
            client.send(request, to: .node(node), timeout: .seconds(3), refusal: lag) { _ in
                responses.put((), at: index)
            }
        }
    }

    /// The selected partitions, sorted. It fails if the topic or one of them does not exist.
    package func find(_ selection: PartitionSelection, completion: @escaping AdminCompletion<[TopicPartition]>) {
        let unknown = ErrorCode.unknownTopicOrPartition
        let found = orFail(completion) { (cluster: ClusterMetadata) in
            guard cluster.topics[selection.topic] != nil else {
                let code = cluster.topicErrors[selection.topic] ?? unknown
                return completion(.failure(ClientError(code, doing: "finding topic \(selection.topic)")))
            }
            if let missing = selection.namedPartitions?.first(where: { cluster.partition($0) == nil }) {
                return completion(.failure(ClientError(unknown, doing: "finding partition \(missing)")))
            }
            completion(.success(Set(selection.namedPartitions ?? cluster.allPartitions).sorted()))
        }
        client.describeCluster(topics: [selection.topic], completion: found)
    }

    /// Looks up the offset of a position in each partition. It fails if one of them fails.
    package func offsets(
        of partitions: some Sequence<TopicPartition>, at position: StartPosition,
        isolationLevel: IsolationLevel = .readUncommitted,
        completion: @escaping AdminCompletion<[TopicPartition: Int64]>
    ) {
        client.offsets(of: partitions, at: position, isolationLevel: isolationLevel, completion: completion)
    }

    /// Asks which brokers the partitions without a leader wait for, to lead or to have their logs compared. An empty list
    /// means that no replica is known to have all records.
    ///
    /// - Parameter completion: gets nothing if the broker does not tell.
    public func awaitedBrokers(of topics: [String], completion: @escaping ([TopicPartition: [Int32]]) -> Void) {
        describePartitions(of: topics) { result in
            var awaited: [TopicPartition: [Int32]] = [:]
            for (partition, row) in (try? result.get()) ?? [:] where row.leaderId < 0 {
                awaited[partition] = Self.brokers(awaitedBy: row).sorted()
            }
            completion(awaited)
        }
    }

    private static func brokers(awaitedBy row: DescribedPartition) -> [Int32] {
        let offline = row.offlineReplicas
        let complete = row.isrNodes + (row.eligibleLeaderReplicas ?? [])
        // A last leader that runs and is not elected has lost its records.
        if complete.isEmpty { return (row.lastKnownElr ?? []).filter(offline.contains) }
        if complete.contains(where: offline.contains) { return complete.filter(offline.contains) }
        // An eligible replica runs, and its election waits for the logs of the others.
        return offline.isEmpty ? complete : offline
    }

    /// Describes all partitions of some topics, with their eligible leader replicas (KIP-966). A topic that is missing, or
    /// that the user may not describe, is left out.
    ///
    /// - Parameter pageSize: the most partitions in one response; nil is the protocol's default.
    package func describePartitions(
        of topics: [String], pageSize: Int32? = nil,
        completion: @escaping AdminCompletion<[TopicPartition: DescribedPartition]>
    ) {
        guard !topics.isEmpty else { return completion(.success([:])) }
        var request = DescribeTopicPartitionsRequest(topics: topics.map { .init(name: $0) })
        if let pageSize { request.responsePartitionLimit = pageSize }
        var found: [TopicPartition: DescribedPartition] = [:]
        func requestPage() {
            let received = orFail(completion) { (response: DescribeTopicPartitionsResponse) in
                let countBefore = found.count
                for topic in response.topics {
                    for row in topic.partitions {
                        found[TopicPartition(topic: topic.name ?? "", partition: row.partitionIndex)] = row
                    }
                }
                guard let next = response.nextCursor else { return completion(.success(found)) }
                guard found.count > countBefore else { return completion(.failure(.leftOut("the next partitions"))) }
                request.cursor = .init(topicName: next.topicName, partitionIndex: next.partitionIndex)
                requestPage()
            }
            client.send(request, completion: received)
        }
        requestPage()
    }
}
