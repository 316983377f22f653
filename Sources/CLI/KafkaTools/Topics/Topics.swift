import MartletAdminCore
import MartletArgumentParsing
import MartletCommandSession
import MartletKafkaClientCore
import MartletKafkaProtocol

/// The actions of `kafka-topics`. Each prints its result.
///
/// As with Kafka's tool, every failure prints a line on standard output. A script that counts the lines of
/// `--under-replicated-partitions` would otherwise take an unreachable cluster for a healthy one, and stop the next broker.
struct Topics {
    let session: ClusterSession

    static func errorLine(_ message: String) -> String { "Error while executing topic command : \(message)\n" }

    /// Runs an action, and prints that line for the error that ends it.
    func perform(_ action: () throws -> Void) throws {
        // A refused login ends the session before any request fails.
        let endSession = session.client.onRefusal
        session.client.onRefusal = { error in
            if !session.isClosed { session.write(Self.errorLine(error.message)) }
            endSession?(error)
        }
        do {
            try action()
        } catch let error as ClientError {
            try failIfAny([error])
        }
    }

    func list(_ selection: TopicSelection) throws {
        let topics = try find(selection)
        session.write(topics.map(\.name).joined(separator: "\n") + "\n")
    }

    func create(_ topic: NewTopic, mayExist: Bool) throws {
        if topic.name.contains(".") || topic.name.contains("_") {
            session.write(
                """
                WARNING: Due to limitations in metric names, topics with a period ('.') or underscore ('_') could \
                collide. To avoid issues it is best to use either, but not both.\n
                """)
        }
        let outcomes = try session.wait { session.admin.topics.create([topic], completion: $0) }
        switch outcomes[0].result {
        case .success(let created):
            session.write("Created topic \(topic.name).\n")
            try awaitPartitions(of: topic.name, count: created.partitionCount)
        case .failure(let error) where mayExist && error.code == .broker(.topicAlreadyExists): break
        case .failure(let error): throw error
        }
    }

    /// A topic that is refused does not hold up the others.
    ///
    /// - Parameter assignment: the replicas of all partitions. Those of the existing partitions are ignored.
    func alter(_ selection: TopicSelection, partitionCount: Int32, assignment: [[Int32]]?) throws {
        var errors: [ClientError] = []
        for topic in try find(selection) {
            let added = assignment.map { Array($0.dropFirst(topic.partitions.count)) }
            do {
                try session.call {
                    session.admin.topics.createPartitions(
                        of: topic.name, count: partitionCount, assignment: added, completion: $0)
                }
                try awaitPartitions(of: topic.name, count: partitionCount)
            } catch let error as ClientError where !error.isOfConnection {
                errors.append(error)
            }
        }
        try failIfAny(errors)
    }

    func delete(_ selection: TopicSelection) throws {
        let names = try find(selection).map(\.name)
        guard !names.isEmpty else { return }
        let outcomes = try session.wait { session.admin.topics.delete(names, completion: $0) }
        try failIfAny(PartialList(outcomes.map(\.result)).problems)
    }

    func find(_ selection: TopicSelection) throws -> [ClusterMetadata.Topic] {
        let cluster = try session.call { session.client.describeCluster(completion: $0) }
        let topics = selection.topics(in: cluster)
        guard topics.isEmpty, let message = selection.errorIfEmpty else { return topics }
        session.write(Self.errorLine(message))
        throw CommandFailure(message)
    }

    private func awaitPartitions(of topic: String, count: Int32) throws {
        try session.wait { done in session.admin.topics.awaitPartitions(of: topic, count: Int(count)) { done(()) } }
    }

    /// Standard output gets the first error, and standard error gets all.
    private func failIfAny(_ errors: [ClientError]) throws {
        guard let first = errors.first else { return }
        session.write(Self.errorLine(first.brokerMessage ?? first.javaMessage))
        for error in errors { session.report(error) }
        if first.code == .broker(.topicAlreadyExists) {
            // Scripts look for the name of Java's exception.
            session.terminal.writeError("org.apache.kafka.common.errors.TopicExistsException\n")
        }
        throw ExitCode.failure
    }
}
