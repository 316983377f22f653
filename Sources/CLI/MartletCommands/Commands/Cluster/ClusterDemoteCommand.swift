import MartletAdminCore
import MartletArgumentParsing
import MartletCommandSession
import MartletTextFormats

struct ClusterDemoteCommand: ParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "demote", abstract: "Let other brokers take over from one that is sick or will be worked on",
            discussion: """
                Other in-sync replicas become the leaders of the broker's partitions. The broker goes on replicating, but \
                leaves the in-sync replicas wherever two others remain, or min.insync.replicas if that is more. So writes do \
                not wait for it. No replica moves. The demotion lasts until it is undone, also over restarts.
                The cluster demotes a slow, blocked or cut-off broker by itself, unless martlet.demotion.enable is false.
                """,
            examples: [
                Example("before work on the machine of broker 3", "martlet cluster demote 3"),
                Example("when it is done", "martlet cluster demote 3 --undo"),
            ], seeAlso: ["martlet cluster brokers", "martlet doctor"])
    }

    @Argument(valueName: "NODE", help: "The broker, by its node.id.")
    var node: Int32
    @Flag(help: "End the demotion, also an automatic one.")
    var undo = false
    @OptionGroup var output: OutputOptions
    @OptionGroup(title: "Connection options") var connection: ClusterOptions

    func run() throws {
        try ClusterSession.run(connection) { session in
            let brokers = try session.call(session.admin.cluster.describeBrokers)
            guard let broker = brokers.first(where: { $0.id == node }) else {
                throw CommandFailure("there is no broker \(node)", advice: "'martlet cluster brokers' shows all.")
            }
            try session.call { session.admin.cluster.alterDemotion(of: node, isDemoted: !undo, completion: $0) }
            if undo { showEnd(of: broker.demotion, session) } else { try showDemotion(among: brokers, session) }
        }
    }

    private func showDemotion(among brokers: [RegisteredBroker], _ session: ClusterSession) throws {
        let roles = try session.call { session.admin.cluster.remainingRoles(of: node, among: brokers, completion: $0) }
        let undoing = session.hint("martlet cluster demote \(node) --undo")
        let lines = ["demoted broker \(node)"] + roles.sentences + ["To end the demotion: \(undoing)"]
        let subject = JSON(members: ["broker": .integer(node)]).merging(roles.json)
        session.write(output.choose(lines.joined(separator: "\n") + "\n", result: "demoted", of: subject))
    }

    private func showEnd(of demotion: BrokerDemotion?, _ session: ClusterSession) {
        guard let demotion else {
            session.write(
                output.choose("broker \(node) is not demoted\n", result: "unchanged", ["broker": .integer(node)]))
            return
        }
        var text = """
            ended the demotion of broker \(node)
            It rejoins the in-sync replicas, and leads again after the next check for preferred leaders.
            To wait until it is in sync: \(session.hint("martlet cluster brokers --wait"))

            """
        if demotion.isAutomatic { text += "If it still has its symptom, the cluster demotes it again.\n" }
        session.write(output.choose(text, result: "ended", ["broker": .integer(node)]))
    }
}
