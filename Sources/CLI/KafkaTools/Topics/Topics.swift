import MartletAdminCore
import MartletArgumentParsing
import MartletCommandSession
import MartletKafkaClientCore
import MartletKafkaProtocol

/// The actions of `kafka-topics`. Each prints its result and finishes the session.
///
/// As with Kafka's tool, every failure prints a line on standard output. A script that counts the lines of
/// `--under-replicated-partitions` would otherwise take an unreachable cluster for a healthy one, and stop the next broker.
struct Topics {
    let session: ClusterSession

    static func errorLine(_ message: String) -> String { "Error while executing topic command : \(message)\n" }

    /// Prints that line for a refused login too, which ends the session before any request fails.
    func reportRefusedLogin() {
        let endSession = session.client.onRefusal
        session.client.onRefusal = { error in
            if !session.hasFinished { session.write(Self.errorLine(error.message)) }
            endSession?(error)
        }
    }

    func list(_ selection: TopicSelection) {
        find(selection) { topics in
            session.write(topics.map(\.name).joined(separator: "\n") + "\n")
            session.finish()
        }
    }

    func create(_ topic: NewTopic, mayExist: Bool) {
        if topic.name.contains(".") || topic.name.contains("_") {
            session.write(
                """
                WARNING: Due to limitations in metric names, topics with a period ('.') or underscore ('_') could \
                collide. To avoid issues it is best to use either, but not both.\n
                """)
        }
        session.admin.topics.create([topic]) { outcomes in
            switch outcomes[0].result {
            case .success(let created):
                session.write("Created topic \(topic.name).\n")
                session.admin.topics.awaitPartitions(of: topic.name, count: Int(created.partitionCount)) {
                    finish(after: [])
                }
            case .failure(let error) where mayExist && error.code == .broker(.topicAlreadyExists): session.finish()
            case .failure(let error): finish(after: [error])
            }
        }
    }

    /// A topic that is refused does not hold up the others.
    ///
    /// - Parameter assignment: the replicas of all partitions. Those of the existing partitions are ignored.
    func alter(_ selection: TopicSelection, partitionCount: Int32, assignment: [[Int32]]?) {
        find(selection) { topics in
            var errors: [ClientError] = []
            session.client.changeEach(topics, completion: orFail { finish(after: errors) }) { topic, next in
                let added = assignment.map { Array($0.dropFirst(topic.partitions.count)) }
                session.admin.topics.createPartitions(of: topic.name, count: partitionCount, assignment: added) {
                    result in
                    switch result {
                    case .success:
                        session.admin.topics.awaitPartitions(of: topic.name, count: Int(partitionCount)) {
                            next(result)
                        }
                    case .failure(let error) where error.isOfConnection: next(result)
                    case .failure(let error):
                        errors.append(error)
                        next(.success(()))
                    }
                }
            }
        }
    }

    func delete(_ selection: TopicSelection) {
        find(selection) { topics in
            guard !topics.isEmpty else { return session.finish() }
            session.admin.topics.delete(topics.map(\.name)) { outcomes in
                finish(after: PartialList(outcomes.map(\.result)).problems)
            }
        }
    }

    func find(_ selection: TopicSelection, completion: @escaping ([ClusterMetadata.Topic]) -> Void) {
        let found = orFail { (cluster: ClusterMetadata) in
            let topics = selection.topics(in: cluster)
            guard topics.isEmpty, let message = selection.errorIfEmpty else { return completion(topics) }
            session.write(Self.errorLine(message))
            session.refuse(message, nil)
        }
        session.client.describeCluster(completion: found)
    }

    /// Returns a completion that continues with `body`, or else ends the tool.
    func orFail<Value>(_ body: @escaping (Value) -> Void) -> AdminCompletion<Value> {
        { result in
            switch result {
            case .success(let value): body(value)
            case .failure(let error): finish(after: [error])
            }
        }
    }

    /// Standard output gets the first error, and standard error gets all.
    private func finish(after errors: [ClientError]) {
        guard !session.hasFinished else { return }
        guard let first = errors.first else { return session.finish() }
        session.write(Self.errorLine(first.brokerMessage ?? first.javaMessage))
        for error in errors { session.report(error) }
        if first.code == .broker(.topicAlreadyExists) {
            // Scripts look for the name of Java's exception.
            session.terminal.writeError("org.apache.kafka.common.errors.TopicExistsException\n")
        }
        session.finish(.failure)
    }
}
