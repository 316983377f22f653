import MartletArgumentParsing
import MartletCommandSession
import MartletOfflineTools
import MartletTextFormats

struct MachineCommand: ParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "machine", abstract: "Install, add and replace the machines of a cluster",
            discussion: """
                'install' runs on a machine of the cluster. The other commands change only the directory that 'martlet cluster \
                init' has made, and print which of its folders you have to install. Each can be repeated after an interruption.
                """,
            examples: [Example("a fourth broker", "martlet machine add production m4.example")],
            subcommands: [
                MachineInstallCommand.self, MachineAddCommand.self, MachineReplaceCommand.self,
                MachineRemoveCommand.self, MachineRenewCommand.self,
            ], seeAlso: ["martlet cluster init", "martlet cluster can-stop"])
    }
}

struct MachineAddCommand: ParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "add", abstract: "Write the folder of a further broker",
            discussion:
                "It gets the settings of the first machine, without broker.rack. All its listeners advertise the new host.",
            examples: [Example("a fourth broker", "martlet machine add production m4.example")])
    }

    @OptionGroup var options: ClusterDirectoryOptions
    @Argument(help: "The name or address of the new machine.")
    var host: String

    func run() throws {
        let directory = try options.open()
        try directory.addMachine(host: host)
        try options.report(
            result: "added", install: [host],
            afterwards: [
                "Then wait for the broker, and move some partitions to it:",
                "    martlet cluster finish \(options.directory)",
                "    martlet cluster balance --command-config \(directory.commandConfig)",
            ])
    }
}

struct MachineReplaceCommand: ParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "replace", abstract: "Give a machine's broker and member of etcd to another host",
            discussion:
                "If the new machine has the name of the old one, you only need to install the old folder there.",
            examples: [Example("m3 is lost", "martlet machine replace production m3.example m4.example")])
    }

    @OptionGroup var options: ClusterDirectoryOptions
    @Argument(help: "The name or address of the machine that is lost or stopped.")
    var old: String
    @Argument(help: "The name or address of the new machine.")
    var new: String

    func run() throws {
        let directory = try options.open()
        try directory.replaceMachine(host: old, by: new)
        // The other brokers have the addresses of etcd's members in their settings.
        let others = directory.etcdHosts.contains(new) ? directory.hosts.filter { $0 != new } : []
        var afterwards = ["Then wait until it has all its records:", "    martlet cluster finish \(options.directory)"]
        if !others.isEmpty {
            afterwards.append("Then restart the other brokers one at a time, with 'martlet cluster can-stop'.")
        }
        afterwards.append("Erase \(old) before it is on the network again: its keys stay valid.")
        try options.report(result: "replaced", install: [new] + others, afterwards: afterwards)
    }
}

struct MachineRemoveCommand: ParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "remove", abstract: "Take a machine out of the cluster's directory",
            discussion: "First drain its broker, stop it, and unregister it with 'martlet cluster remove'.",
            examples: [Example("broker 4 is gone", "martlet machine remove production m4.example")],
            seeAlso: ["martlet cluster drain", "martlet cluster remove"])
    }

    @OptionGroup var options: ClusterDirectoryOptions
    @Argument(help: "The name or address of the machine.")
    var host: String

    func run() throws {
        try options.open().removeMachine(host: host)
        let text =
            "removed \(host). Erase /etc/martlet and the copied folder there: its keys stay valid until they expire\n"
        try Terminal.current().write(options.output.choose(text, result: "removed", ["host": .string(host)]))
    }
}

struct MachineRenewCommand: ParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "renew", abstract: "Write new certificates for all machines",
            discussion: "They last two years. Brokers and etcd take them while they run, and clients need no change.",
            examples: [Example("before they expire", "martlet machine renew production")])
    }

    @OptionGroup var options: ClusterDirectoryOptions

    func run() throws {
        let directory = try options.open()
        try directory.renewCertificates()
        try options.report(result: "renewed", install: directory.hosts)
    }
}
