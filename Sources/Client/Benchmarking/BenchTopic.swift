import MartletAdminCore
import MartletBytes
import MartletKafkaClientCore
import MartletKafkaProtocol

/// The topic of one benchmark. If no topic was named, it exists only during the benchmark.
package final class BenchTopic {
    package let name: String
    private(set) var partitions: [TopicPartition] = []
    private let session: BenchSession
    private let newTopic: NewTopic
    /// Whether the benchmark creates and deletes it.
    let isOwn: Bool

    /// - Parameter existing: nil creates a topic with the other parameters.
    package init(
        _ session: BenchSession, existing: String?, partitionCount: Int32, replicationFactor: Int16?,
        settings: [(key: String, value: String)]
    ) {
        self.session = session
        isOwn = existing == nil
        name = existing ?? "martlet-bench-\(String(UInt32.random(in: 0 ... .max), radix: 16))"
        newTopic = NewTopic(
            name: name, partitionCount: partitionCount, replicationFactor: replicationFactor, configuration: settings)
    }

    /// Creates the topic if none was named, and reads its partitions. On failure the benchmark ends and `completion` is
    /// not called.
    package func open(_ completion: @escaping () -> Void) {
        guard isOwn else { return describe(completion) }
        session.client.admin.topics.create([newTopic]) { results in
            if case .failure(let error)? = results.first?.result { return self.session.finish(.notStarted(error)) }
            self.describe(completion)
        }
    }

    private func describe(_ completion: @escaping () -> Void) {
        session.client.describeCluster(topics: [name]) { result in
            switch result {
            case .failure(let error): self.end(.failure) { self.session.report(.failed(error)) }
            case .success(let cluster):
                guard let topic = cluster.topics[self.name], !topic.partitions.isEmpty else {
                    let code = cluster.topicErrors[self.name] ?? .unknownServerError
                    return self.end(.failure) {
                        self.session.report(.failed(ClientError(code, doing: "finding topic \(self.name)")))
                    }
                }
                self.partitions = topic.partitions.map { TopicPartition(topic: self.name, partition: $0.index) }
                completion()
            }
        }
    }

    /// Looks up the first or the next offset of each partition. On failure the benchmark ends and `completion` is not
    /// called.
    package func offsets(_ position: StartPosition, _ completion: @escaping ([TopicPartition: Int64]) -> Void) {
        session.client.admin.topics.offsets(of: partitions, at: position) { result in
            switch result {
            case .success(let offsets): completion(offsets)
            case .failure(let error): self.end(.failure) { self.session.report(.failed(error)) }
            }
        }
    }

    /// Deletes the topic if the benchmark created it, runs `reporting` to report the results, and ends the benchmark.
    func end(_ code: BenchSession.Outcome, reporting: @escaping () -> Void) {
        guard isOwn else {
            reporting()
            return session.finish(code)
        }
        session.client.admin.topics.delete([name]) { results in
            reporting()
            guard case .failure(let error)? = results.first?.result,
                error.code != .broker(.unknownTopicOrPartition)
            else { return self.session.finish(code) }
            self.session.report(.failed(error))
            self.session.finish(.failure)
        }
    }
}
