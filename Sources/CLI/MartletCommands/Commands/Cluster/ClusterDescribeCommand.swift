import MartletAdminCore
import MartletArgumentParsing
import MartletCommandSession
import MartletKafkaClientCore
import MartletPlainText

struct ClusterDescribeCommand: ParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "describe",
            abstract: "Show brokers, features, log directories and their sizes",
            discussion: """
                This is what 'martlet cluster' does without a further command. If a broker does not use a log directory \
                because of an error, the command ends with status 1 after it has shown everything. It is therefore \
                suitable for monitoring.
                """,
            examples: [
                Example("the cluster of a broker", "martlet cluster describe --bootstrap localhost:9092"),
                Example("as one JSON object", "martlet cluster describe --json"),
            ], seeAlso: ["martlet cluster brokers", "martlet config get"])
    }

    @Flag(help: "Write a JSON object.")
    var json = false
    @OptionGroup(title: "Connection options") var connection: ClusterOptions

    func run() throws {
        try ClusterSession.run(connection) { session in
            let report = try session.call(session.admin.cluster.describe)
            session.write(json ? report.jsonLine : report.text(session.terminal.outputStyle))
            for problem in report.problems { session.report(problem) }
            guard report.problems.isEmpty else { throw ExitCode.failure }
        }
    }
}

extension ClusterDescription {
    func text(_ style: Style) -> String {
        var sections = ["\(style.bold("cluster"))  \(id ?? "without id")\n", brokerTable.fitted]
        if !features.isEmpty { sections.append(featureTable.fitted) }
        if !directoryTable.isEmpty { sections.append(directoryTable.fitted) }
        return sections.joined(separator: "\n")
    }

    private var brokerTable: TextTable {
        var table = TextTable(["broker", "address", "rack", ""])
        for broker in brokers {
            table.append([
                "\(broker.nodeId)", "\(broker.endpoint)", broker.rack ?? "-",
                broker.nodeId == controller ? "controller" : "",
            ])
        }
        return table
    }

    private var featureTable: TextTable {
        var table = TextTable(["feature", "level", "supported"])
        for feature in features {
            let supported = feature.supported.map { "\($0.lowerBound) to \($0.upperBound)" } ?? "no"
            table.append([feature.name, feature.level.map { "\($0)" } ?? "off", supported])
        }
        return table
    }

    private var directoryTable: TextTable {
        var table = TextTable(["broker", "log directory", "partitions", "size", "free", "of", ""], overflow: .wrap)
        for broker in brokers {
            for directory in directories(of: broker) {
                table.append([
                    "\(broker.nodeId)", directory.path, "\(directory.partitionCount)", byteCountText(directory.size),
                    directory.space.map { byteCountText($0.usable) } ?? "-",
                    directory.space.map { byteCountText($0.total) } ?? "-", directory.error == nil ? "" : "out of use",
                ])
            }
        }
        return table
    }
}
