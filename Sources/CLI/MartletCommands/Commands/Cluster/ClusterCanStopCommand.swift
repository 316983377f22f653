import MartletAdminCore
import MartletArgumentParsing
import MartletCommandSession
import MartletKafkaMessages
import MartletPlainText
import MartletServerAdmin
import MartletTextFormats

struct ClusterCanStopCommand: ParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "can-stop", abstract: "Check whether a machine may be stopped now",
            discussion: """
                The answer is yes if every partition keeps its min.insync.replicas, etcd keeps its majority, none of the \
                machine's partitions is moving, and its keys would let it start again. What cannot be found out counts as \
                no. A machine that is down already may be restarted. The command ends with status 0 only for yes.
                A host counts with all its brokers and members of etcd. An id counts with the members of etcd on that \
                broker's host, unless other brokers have the same host.
                """,
            examples: [
                Example("before broker 2 is restarted", "martlet cluster can-stop 2"),
                Example("wait until a host may be rebooted", "martlet cluster can-stop 10.0.0.2 --wait --timeout 10m"),
            ], seeAlso: ["martlet cluster brokers", "martlet doctor"])
    }

    @Argument(valueName: "MACHINE", help: "A broker's id, or a host as the brokers or etcd advertise it.")
    var machine: String
    @Flag(help: "Repeat the check until the answer is yes. \(RepeatedCheck.waitHelp)")
    var wait = false
    @Flag(help: "Accept the downtime of what has too few copies for any stop, such as a topic with one replica.")
    var allowDowntime = false
    @Flag(help: "Write a JSON object.")
    var json = false
    @OptionGroup(title: "Connection options") var connection: ClusterOptions

    func run() throws {
        let request = CheckClusterRequest(machine: machine, allowsDowntime: allowDowntime)
        try RepeatedCheck.inSession(connection, repeats: wait) { check in
            let session = check.session
            let answer = try check.run { session.admin.cluster.check(request, completion: $0) }
            session.write(json ? "\(object(of: answer))\n" : text(of: answer))
            guard answer.obstacles.isEmpty else { throw ExitCode.failure }
        }
    }

    private func text(of answer: CheckClusterResponse) -> String {
        let parts = answer.machineBrokers.map { "broker \($0)" } + answer.machineMembers.map { "member \($0) of etcd" }
        let subject = "machine \(machine)" + (parts.isEmpty ? "" : " (\(parts.joined(separator: ", ").onOneLine))")
        if answer.obstacles.isEmpty {
            return "yes: \(subject) \(answer.isMachineDown ? "is down already" : "may be stopped")\n"
        }
        var lines = ["no: \(subject) must not be stopped now"] + answer.reasons.map { "  \($0)" }
        if answer.obstacles.contains(where: { $0.code.hasSuffix(".downtime") }) {
            lines.append("Add replicas or members on other machines, or accept the outage with --allow-downtime.")
        }
        lines.append("A machine or a service that does not run may always be started.")
        return lines.map { "\($0)\n" }.joined()
    }

    private func object(of answer: CheckClusterResponse) -> JSON {
        let obstacles = answer.obstacles.map {
            JSON(members: ["code": .string($0.code), "reason": .string($0.reason), "remaining": .integer($0.remaining)])
        }
        return JSON(members: [
            "machine": .string(machine), "canStop": .bool(obstacles.isEmpty), "down": .bool(answer.isMachineDown),
            "brokers": .array(answer.machineBrokers.map { .integer($0) }),
            "etcdMembers": .strings(answer.machineMembers), "obstacles": .array(obstacles),
        ])
    }
}
