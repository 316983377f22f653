import MartletAdminCore
import MartletArgumentParsing
import MartletCommandSession
import MartletOfflineTools
import MartletRuntime
import MartletTextFormats

struct MachineInstallCommand: ParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "install",
            abstract: "Install this machine's folder, and start etcd and the broker as services",
            discussion: """
                Run it as root, on a machine with Martlet's Debian package. The same command sets up a new machine, brings \
                back one that has lost its disk, and installs new certificates or settings. It deletes no data, and does not \
                restart a running broker. If it is interrupted, run it again.
                """,
            examples: [Example("after copying the folder", "martlet machine install m1.example")],
            seeAlso: ["martlet cluster init", "martlet cluster finish"])
    }

    @Argument(kind: .directory, help: "The copy of this machine's folder in the cluster's directory.")
    var folder: String
    @Option(unit: .seconds, help: "How long to wait for etcd in each step.")
    var timeout: Int32 = 60
    @Flag(help: "Only check the folder and the machine, and show what would be done.")
    var dryRun = false
    @OptionGroup var output: OutputOptions

    func run() throws {
        let installation = try MachineInstallation(folder: folder, timeout: .seconds(Int64(timeout)))
        for warning in installation.warnings { Terminal.current().warn(warning) }
        if !dryRun { try installation.run() }
        var lines = installation.plan
        if installation.needsRestart {
            lines.append(
                "the new settings need 'systemctl restart martlet'; ask 'martlet cluster can-stop \(installation.host)' first"
            )
        }
        if dryRun { lines.append("nothing was changed: this was a dry run") }
        try Terminal.current().write(
            output.choose(
                lines.map { "\(installation.host): \($0)\n" }.joined(), result: dryRun ? "planned" : "installed",
                ["steps": .strings(installation.plan), "needsRestart": .bool(installation.needsRestart)]))
    }
}
