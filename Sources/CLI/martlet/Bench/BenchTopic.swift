import Admin
import ArgumentParsing
import Bytes
import KafkaClientCore
import KafkaProtocol

/// The topic that a benchmark writes to and reads from.
struct BenchTopicOptions: ParsableArguments {
    @Option(
        name: .long(short: "t"), valueName: "TOPIC",
        help: "An existing topic. Without this option, a topic is created and deleted afterwards.")
    var topic: String?
    @Option(name: .long(short: "p"), valueName: "N", help: "Partitions of the created topic.")
    var partitions: Int32 = 1
    @Option(name: .long(short: "r"), valueName: "N", help: "Replicas of each partition.")
    var replicationFactor: Int16?
    @Option(
        name: .customLong("config", short: "c"), valueName: "KEY=VALUE", help: "A setting of the created topic.")
    var settings: [KeyValueArgument]

    func validate() throws {
        guard partitions > 0 else { throw ValidationError("--partitions must be at least 1") }
        if let replicationFactor, replicationFactor < 1 {
            throw ValidationError("--replication-factor must be at least 1")
        }
    }
}

/// The topic of one benchmark. If no topic was named, it exists only during the benchmark.
final class BenchTopic {
    let name: String
    private(set) var partitions: [TopicPartition] = []
    private let session: ClusterSession
    private let options: BenchTopicOptions
    private var isOwn: Bool { options.topic == nil }

    init(_ session: ClusterSession, _ options: BenchTopicOptions) {
        self.session = session
        self.options = options
        name = options.topic ?? "martlet-bench-\(String(UInt32.random(in: 0 ... .max), radix: 16))"
    }

    /// Creates the topic if none was named, and reads its partitions. On failure the command ends and `completion` is
    /// not called.
    func open(_ completion: @escaping () -> Void) {
        guard isOwn else { return describe(completion) }
        let topic = NewTopic(
            name: name, partitionCount: options.partitions, replicationFactor: options.replicationFactor,
            configuration: options.settings.map { ($0.key, $0.value) })
        session.admin.topics.create([topic]) { results in
            if case .failure(let error)? = results.first?.result { return self.session.fail(error) }
            self.describe(completion)
        }
    }

    private func describe(_ completion: @escaping () -> Void) {
        session.client.describeCluster(topics: [name]) { result in
            switch result {
            case .failure(let error): self.end(.failure) { self.session.report(error) }
            case .success(let cluster):
                guard let topic = cluster.topics[self.name], !topic.partitions.isEmpty else {
                    let code = cluster.topicErrors[self.name]?.rawValue ?? -1
                    return self.end(.failure) {
                        self.session.report(ClientError(code, doing: "finding topic \(self.name)"))
                    }
                }
                self.partitions = topic.partitions.map { TopicPartition(topic: self.name, partition: $0.index) }
                completion()
            }
        }
    }

    /// Looks up the first or the next offset of each partition. On failure the command ends and `completion` is not
    /// called.
    func offsets(_ position: StartPosition, _ completion: @escaping ([TopicPartition: Int64]) -> Void) {
        let wanted = Dictionary(uniqueKeysWithValues: partitions.map { ($0, position) })
        session.client.listOffsets(wanted) { results in
            var offsets: [TopicPartition: Int64] = [:]
            for (partition, result) in results {
                switch result {
                case .success(let found): offsets[partition] = found.offset
                case .failure(let error): return self.end(.failure) { self.session.report(error) }
                }
            }
            completion(offsets)
        }
    }

    /// Deletes the topic if the benchmark created it, runs `saying` to print the results, and ends the command.
    func end(_ code: ExitCode, saying: @escaping () -> Void) {
        guard isOwn else {
            saying()
            return session.finish(code)
        }
        session.admin.topics.delete([name]) { results in
            saying()
            guard case .failure(let error)? = results.first?.result,
                error.code != .broker(.unknownTopicOrPartition)
            else { return self.session.finish(code) }
            self.session.report(error)
            self.session.finish(.failure)
        }
    }
}
