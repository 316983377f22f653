import MartletAdminCore
import MartletArgumentParsing
import MartletCommandSession
import MartletConfiguration
import MartletDiagnostics
import MartletServerAdmin

struct DoctorCommand: ParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "doctor", abstract: "Find out what is wrong with a machine, a configuration or a cluster",
            discussion: """
                Without --bootstrap this command checks the machine for a broker with the given options: limits, \
                memory, the clock, the disk and the duration of its syncs, addresses, and conflicting settings. It can \
                run while the broker runs, and leaves nothing behind. With --bootstrap it checks a running cluster: \
                whether its advertised addresses can be reached, etcd, certificates, clocks, versions, partitions and \
                disks. With --bootstrap and options of a broker it checks both. Without either it checks the cluster of \
                the current profile, if there is one.
                Each finding comes with a solution. The command ends with status 1 if there is an error.
                """,
            examples: [
                Example("check before a broker starts", "martlet doctor --listen localhost:9092 --data ./data"),
                Example(
                    "check the installed service",
                    "sudo -u martlet martlet doctor --config /etc/martlet/server.properties"),
                Example(
                    "check a running cluster, for monitoring", "martlet doctor --bootstrap localhost:9092 --json"),
            ], seeAlso: ["martlet server", "martlet cluster", "martlet log verify"])
    }

    @OptionGroup var broker: BrokerOptions
    @Option(
        name: .customLong("bootstrap", short: "b", aliases: ["bootstrap-server"]), valueName: "HOST:PORT",
        help: "A running cluster to check: one broker, or several separated by commas.")
    var bootstrap: BootstrapServers?
    @Option(valueName: "FILE", kind: .file, help: "Kafka's client settings for the cluster to check.")
    var commandConfig: String?
    @Option(valueName: "NAME", help: "A cluster of 'martlet profile list' to check.")
    var profile: String?
    @Option(unit: .seconds, help: "How long to wait for each broker.")
    var timeout = 10
    @Flag(help: "End with status 1 for warnings, too.")
    var strict = false
    @Flag(help: "Write a JSON object.")
    var json = false

    func validate() throws {
        guard timeout > 0 else { throw ValidationError("--timeout must be at least 1") }
    }

    func run() throws {
        var diagnosis = Diagnosis()
        let hasClusterOptions = bootstrap != nil || commandConfig != nil || profile != nil
        let namesCluster = try hasClusterOptions || (broker.isEmpty && Profiles().current != nil)
        if !namesCluster || !broker.isEmpty {
            diagnosis.examineHere(data: broker.data, hasOptions: !broker.isEmpty) { try broker.configurationInput() }
        }
        if namesCluster {
            var connection = ClusterOptions().withReservedRoom
            connection.commandConfig = commandConfig
            connection.profile = profile
            connection.timeout = timeout
            try connection.chooseCluster(given: bootstrap)
            let examination = try ClusterSession.run(connection) { session in
                let examination = ClusterExamination(
                    client: session.client, configuration: connection.clientConfiguration)
                try session.wait { done in examination.start { done(()) } }
                return examination
            }
            diagnosis.examine(examination.facts)
        }
        let terminal = Terminal.current()
        try terminal.write(json ? diagnosis.jsonLine : diagnosis.text(terminal.outputStyle))
        if !diagnosis.isHealthy(isStrict: strict) { throw ExitCode.failure }
    }
}
