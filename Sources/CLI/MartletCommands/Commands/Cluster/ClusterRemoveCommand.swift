import MartletAdminCore
import MartletArgumentParsing
import MartletCommandSession
import MartletPlainText
import MartletTextFormats

struct ClusterRemoveCommand: ParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "remove", abstract: "Remove a broker that was stopped for good",
            discussion: """
                Move its partitions to other brokers first, with 'martlet cluster drain'. If the broker is started again, it \
                joins the cluster again.
                """,
            examples: [Example("remove broker 4", "martlet cluster remove 4")], seeAlso: ["martlet cluster drain"])
    }

    @Argument(valueName: "NODE", help: "The broker, by its node.id.")
    var node: Int32
    @OptionGroup var output: OutputOptions
    @OptionGroup(title: "Connection options") var connection: ClusterOptions

    func run() throws {
        try ClusterSession.run(connection) { session in
            let removal = try session.call { session.admin.cluster.remove(broker: node, completion: $0) }
            switch removal {
            case .hasPartitions(let count):
                throw CommandFailure(
                    "broker \(node) has \(counted(count, "partition"))",
                    advice: "Move them to other brokers first: \(session.hint("martlet cluster drain \(node)"))")
            case .removed:
                session.write(
                    output.choose("removed broker \(node)\n", result: "removed", ["broker": .integer(node)]))
            }
        }
    }
}
