import Admin
import ArgumentParsing
import Bytes
import CommandSession
import KafkaClientCore
import KafkaProtocol

struct ClusterCancelCommand: ParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "cancel", abstract: "Stop moving partitions: they keep the replicas that they had",
            discussion: "Limits that --throttle has set are removed.",
            examples: [
                Example("stop all moves", "martlet cluster cancel"),
                Example("stop moving one topic", "martlet cluster cancel orders"),
            ], seeAlso: ["martlet cluster move"])
    }

    @Argument(isRequired: false, valueName: "TOPIC[:N,…]", help: "Topics, or some partitions of them. (default: all)")
    var topics: [PartitionSelection]
    @OptionGroup(title: "Connection options") var connection: ClusterOptions

    func run() throws {
        try ClusterSession.run(connection) { session in
            session.call({ session.client.describeCluster(topics: topics.map(\.topic), completion: $0) }) { cluster in
                for argument in topics {
                    let existing = cluster.topics[argument.topic]?.partitions.map(\.index) ?? []
                    if let absence = argument.absence(among: existing) {
                        return session.refuse(absence.reason, absence.advice)
                    }
                }
                cancelMoving(session)
            }
        }
    }

    private func cancelMoving(_ session: ClusterSession) {
        session.call({ session.admin.reassignments.list(completion: $0) }) { moving in
            let chosen = topics.isEmpty ? Array(moving.keys) : topics.flatMap { $0.chosen(from: moving.keys) }
            guard !chosen.isEmpty else {
                session.write("no partition is moving\n")
                return session.finish()
            }
            cancel(Set(chosen), areAll: chosen.count == moving.count, session)
        }
    }

    /// - Parameter areAll: whether no other partition is moving.
    private func cancel(_ partitions: Set<TopicPartition>, areAll: Bool, _ session: ClusterSession) {
        let targets = Dictionary(uniqueKeysWithValues: partitions.map { ($0, [Int32]?.none) })
        session.call({ session.admin.reassignments.alter(targets, completion: $0) }) { outcomes in
            var hasFailed = false
            for (partition, outcome) in outcomes.sorted(by: { $0.key < $1.key }) {
                switch outcome {
                case .success: session.write("\(partition) stays where it was\n")
                // It has arrived in the meantime.
                case .failure(let error) where error.code == .broker(.noReassignmentInProgress):
                    session.write("\(partition) has moved already\n")
                case .failure(let error):
                    hasFailed = true
                    session.report(error)
                }
            }
            unlimit(partitions, areAll: areAll, session) { session.finish(hasFailed ? .failure : .success) }
        }
    }

    /// Removes the limits of `--throttle`: those of the topics, and of the brokers if nothing else is moving.
    private func unlimit(
        _ partitions: Set<TopicPartition>, areAll: Bool, _ session: ClusterSession, then: @escaping () -> Void
    ) {
        session.call(session.admin.cluster.describeBrokers) { brokers in
            let running = areAll ? brokers.filter { !$0.isFenced }.map(\.id) : []
            session.admin.settings.apply(
                ReassignmentThrottle.remove(topics: partitions.map(\.topic), brokers: running)[...]
            ) {
                errors in
                for error in errors { session.report(error) }
                then()
            }
        }
    }
}
