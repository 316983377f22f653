import MartletBytes
import MartletKafkaClientCore
import MartletKafkaMessages
import MartletKafkaProtocol
import MartletRuntime

extension TopicAdmin {
    /// Gives a topic more partitions; brokers choose where they go.
    ///
    /// - Parameters:
    ///   - count: of partitions altogether.
    ///   - validateOnly: only finds out whether they would be added.
    public func createPartitions(
        of topic: String, count: Int32, validateOnly: Bool = false,
        completion: @escaping (Result<Void, ClientError>) -> Void
    ) {
        var request = CreatePartitionsRequest()
        request.validateOnly = validateOnly
        request.timeoutMs = Int32(clamping: client.configuration.requestTimeout.milliseconds)
        var entry = CreatePartitionsRequest.CreatePartitionsTopic()
        entry.name = topic
        entry.count = count
        entry.assignments = nil
        request.topics = [entry]
        client.change(
            request, subject: topic, doing: "adding partitions to topic \(topic)",
            outcome: { $0.results.first.map { ChangeResult($0.errorCode, $0.errorMessage) } }, completion: completion)
    }

    /// Waits some seconds at most until each broker knows so many partitions of a topic. They learn of a change one by one.
    package func awaitPartitions(of topic: String, count: Int, completion: @escaping () -> Void) {
        var request = MetadataRequest()
        (request.topics, request.allowAutoTopicCreation) = ([.init(name: topic)], false)
        func lag(_ response: MetadataResponse) -> ErrorCode {
            guard let row = response.topics.first, row.partitions.count < count else { return .none }
            return row.errorCode == .none ? .unknownTopicOrPartition : row.errorCode
        }
        let nodes = client.metadata.brokers.keys
        let responses = ResultCollector<Void>(count: nodes.count) { _ in completion() }
        for (place, node) in nodes.enumerated() {
            client.send(request, to: .node(node), timeout: .seconds(3), refusal: lag) { _ in
                responses.put((), at: place)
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

    /// Asks which brokers the partitions without a leader wait for. Any one of them leads when it is back; an empty list
    /// means that no replica is known to have all records.
    ///
    /// - Parameter completion: gets what the first 2,000 partitions of the topics wait for, and nothing if the broker does
    ///   not tell.
    public func awaitedBrokers(of topics: [String], completion: @escaping ([TopicPartition: [Int32]]) -> Void) {
        guard !topics.isEmpty else { return completion([:]) }
        var request = DescribeTopicPartitionsRequest()
        request.topics = topics.map { name in
            var topic = DescribeTopicPartitionsRequest.TopicRequest()
            topic.name = name
            return topic
        }
        client.send(
            request,
            completion: { result in
                var awaited: [TopicPartition: [Int32]] = [:]
                for topic in (try? result.get())?.topics ?? [] {
                    for row in topic.partitions where row.leaderId < 0 {
                        let complete = row.isrNodes + (row.eligibleLeaderReplicas ?? [])
                        // A last leader that runs and is not elected has lost its records.
                        let last = (row.lastKnownElr ?? []).filter(row.offlineReplicas.contains)
                        let partition = TopicPartition(topic: topic.name ?? "", partition: row.partitionIndex)
                        awaited[partition] = (complete.isEmpty ? last : complete).sorted()
                    }
                }
                completion(awaited)
            })
    }
}
