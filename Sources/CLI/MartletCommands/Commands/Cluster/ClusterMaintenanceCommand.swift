import MartletAdminCore
import MartletArgumentParsing
import MartletCommandSession
import MartletKafkaClientCore
import MartletServerAdmin
import MartletTextFormats

struct ClusterMaintenanceCommand: ParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "maintenance", abstract: "Keep the replicas of a broker in place while it is worked on",
            discussion: """
                The balancer does not replace the replicas of a broker in maintenance, however long it is away, and gives it \
                no new replicas. The broker may be running or dead. Moves that have begun go on, and 'martlet cluster drain' \
                still works.
                """,
            examples: [
                Example("before a long repair of broker 3", "martlet cluster maintenance 3"),
                Example("when it is back", "martlet cluster maintenance 3 --end"),
            ], seeAlso: ["martlet cluster balance", "martlet doctor"])
    }

    @Argument(valueName: "NODE", help: "The broker, by its node.id.")
    var node: Int32

    @Flag(help: "End the maintenance.")
    var end = false

    @OptionGroup var output: OutputOptions
    @OptionGroup(title: "Connection options") var connection: ClusterOptions

    func run() throws {
        try ClusterSession.run(connection) { session in
            let brokers = try session.call(session.admin.cluster.describeBrokers)
            // A broker may have been removed from the cluster during its maintenance.
            guard end || brokers.contains(where: { $0.id == node }) else {
                throw CommandFailure("there is no broker \(node)", advice: "'martlet cluster brokers' shows all.")
            }
            try setMaintenance(session)
        }
    }

    private func setMaintenance(_ session: ClusterSession) throws {
        let balancer = BalancerAdmin(client: session.client)
        try session.call { balancer.setMaintenance(of: node, isInMaintenance: !end, completion: $0) }
        let text = end ? "the maintenance of broker \(node) has ended\n" : "broker \(node) is in maintenance\n"
        session.write(
            output.choose(text, result: "changed", ["broker": .integer(node), "maintenance": .bool(!end)]))
    }
}
