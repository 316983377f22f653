import MartletArgumentParsing
import MartletCommandSession
import MartletOfflineTools
import MartletTextFormats

struct EtcdCommand: ParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "etcd", abstract: "Repair the etcd of a cluster that 'martlet cluster init' has set up",
            discussion: "A single lost member needs neither command: 'martlet machine install' replaces it.",
            examples: [Example("etcd has no space left", "martlet etcd defragment production")],
            subcommands: [EtcdDefragmentCommand.self, EtcdResetCommand.self], seeAlso: ["martlet doctor"])
    }
}

struct EtcdDefragmentCommand: ParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "defragment",
            abstract: "Free the space of etcd's history, and let a full etcd accept writes again",
            discussion: "All members have to run. They are defragmented one at a time, while the cluster serves.",
            examples: [Example("etcd has no space left", "martlet etcd defragment production")])
    }

    @OptionGroup var options: ClusterDirectoryOptions

    func run() throws {
        try options.open().defragmentEtcd { host in
            try Terminal.current().write(
                options.output.choose(
                    "defragmented the member on \(host)\n", result: "defragmented", ["host": .string(host)]))
        }
    }
}

struct EtcdResetCommand: ParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "reset", abstract: "Write folders that give the machines a new, empty etcd",
            discussion: """
                Use it if two or all members of etcd have lost their data. It is refused while brokers use an etcd with a \
                majority. The machines change only when you install the folders, and they keep the files of the former etcd. \
                If two members do not respond, you have to confirm that they have really stopped.
                """,
            examples: [Example("etcd is lost", "martlet etcd reset production")],
            seeAlso: ["martlet cluster recover", "martlet remote restore"])
    }

    @OptionGroup var options: ClusterDirectoryOptions
    @OptionGroup var confirmation: ConfirmationOptions

    func run() throws {
        let directory = try options.open()
        try directory.resetEtcd { hosts in
            try confirmation.requireConfirmation(
                warning: """
                    etcd does not respond on \(listed("machine", hosts)). If they are only cut off from here, they still serve \
                    the cluster, and the records that they accept would be lost. Make sure that they are switched off, or that \
                    their etcd has stopped
                    """, action: "Reset etcd", declined: "nothing is changed")
        }
        try options.report(
            result: "reset", install: directory.hosts,
            afterwards: [
                "Stop no broker that still runs. Such a broker then stores its metadata in the new etcd:",
                "    martlet cluster recover --command-config \(directory.commandConfig)",
                "If none runs, use 'martlet cluster export' or 'martlet remote restore'. The last step is always:",
                "    martlet cluster finish \(options.directory)",
            ])
    }
}
