import Admin
import ArgumentParsing
import KafkaClientCore

struct ClusterShowCommand: ParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "show", abstract: "Show brokers, features, log directories and their sizes",
            discussion: """
                This is what 'martlet cluster' does without a further command. If a broker does not use a log directory \
                because of an error, the command ends with status 1 after it has shown everything. It is therefore \
                suitable for monitoring.
                """,
            examples: [
                Example("the cluster of a broker", "martlet cluster show --bootstrap localhost:9092"),
                Example("as one JSON object", "martlet cluster show --json"),
            ], seeAlso: ["martlet cluster brokers", "martlet config get"])
    }

    @Flag(help: "Write a JSON object.")
    var json = false
    @OptionGroup(title: "Connection options") var connection: ConnectionOptions

    func run() throws {
        try ClusterSession.run(connection) { session in
            session.client.describeCluster(topics: []) { result in
                switch result {
                case .failure(let error): session.fail(error)
                case .success(let cluster): askFurther(cluster, session)
                }
            }
        }
    }

    private func askFurther(_ cluster: ClusterMetadata, _ session: ClusterSession) {
        session.client.admin.cluster.describeFeatures { result in
            switch result {
            case .failure(let error): session.fail(error)
            case .success(let features):
                let brokers = cluster.brokers.values.sorted { $0.nodeId < $1.nodeId }
                let report = ClusterDescription(
                    id: cluster.clusterId, controller: cluster.controllerId, brokers: brokers, features: features)
                addDirectories(of: brokers[...], to: report, session)
            }
        }
    }

    /// Asks one broker after another for its log directories. If a broker does not answer, the others are shown all the
    /// same.
    private func addDirectories(
        of brokers: ArraySlice<ClusterMetadata.Broker>, to report: ClusterDescription, _ session: ClusterSession
    ) {
        guard let broker = brokers.first else { return show(report, session) }
        session.client.admin.cluster.describeLogDirectories(of: broker.nodeId) { result in
            var report = report
            report.directories[broker.nodeId] = result
            addDirectories(of: brokers.dropFirst(), to: report, session)
        }
    }

    private func show(_ report: ClusterDescription, _ session: ClusterSession) {
        session.write(json ? report.json : Array(report.text(session.terminal.outputStyle).utf8))
        for problem in report.problems { session.report(problem) }
        session.finish(report.problems.isEmpty ? .success : .failure)
    }
}
