import MartletArgumentParsing
import MartletCommandSession
import MartletKafkaMessages
import MartletPlainText
import MartletRuntime
import MartletServerAdmin

struct RemoteDisableCommand: ParsableCommand {
    private static let pollInterval = Interval.milliseconds(500)

    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "disable", abstract: "End the backup",
            discussion: """
                The cluster forgets its store, and the brokers can then start without martlet.remote.url. The store \
                keeps its restore points until 'martlet remote delete' deletes it.
                """,
            examples: [Example("end the backup", "martlet remote disable")],
            seeAlso: ["martlet remote enable", "martlet remote delete"])
    }

    @Flag(help: "Also while partitions recover from the bucket. They lose the records that they have not downloaded.")
    var force = false
    @OptionGroup var confirmation: ConfirmationOptions
    @OptionGroup var output: OutputOptions
    @OptionGroup(title: "Connection options") var connection: ClusterOptions

    func run() throws {
        try confirmation.requireConfirmation(
            warning: "The cluster writes no more restore points, and a later backup has to upload all records again",
            action: "End the backup",
            declined: "the backup goes on")
        try ClusterSession.run(connection) { session in
            try disable(session)
            session.write(output.choose("the backup is disabled\n", result: "disabled"))
        }
    }

    private func disable(_ session: ClusterSession) throws {
        var lastProgress = ""
        while true {
            let status = try session.call { session.admin.backup.send(.disable, isForced: force, completion: $0) }
            switch status.kind {
            case .disabled: return
            case .running:
                let count = counted(status.recoveringPartitions, "partition")
                let progress = "waiting for the leaders of \(count) to give up their downloads\n"
                if progress != lastProgress { session.terminal.writeError(progress) }
                lastProgress = progress
                try session.sleep(for: Self.pollInterval)
            case .notConfigured, .starting, nil:
                throw CommandFailure(
                    "no backup has begun", advice: "Remove martlet.remote.url from the brokers' settings.")
            }
        }
    }
}

struct RemoteEnableCommand: ParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "enable", abstract: "Begin a backup again that was disabled",
            discussion: """
                The cluster creates a new store, and uploads all its records. A backup that was never disabled needs no \
                command: it begins when all brokers have martlet.remote.url.
                """,
            examples: [Example("begin the backup again", "martlet remote enable")],
            seeAlso: ["martlet remote disable", "martlet remote status"])
    }

    @OptionGroup var output: OutputOptions
    @OptionGroup(title: "Connection options") var connection: ClusterOptions

    func run() throws {
        try ClusterSession.run(connection) { session in
            _ = try session.call { session.admin.backup.send(.enable, completion: $0) }
            session.write(output.choose("the backup is enabled\n", result: "enabled"))
        }
    }
}

struct RemoteClaimCommand: ParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "claim",
            abstract: "Go on in a new store, after a copy of the cluster has written to the old one",
            discussion: """
                The cluster pins what it has in the old store, and copies it into the new one in the background. It \
                deletes nothing in the old store, and tiered topics keep their records. This also begins the backup of \
                a cluster that was restored with --no-pin.
                """,
            examples: [Example("give this cluster a store of its own", "martlet remote claim")],
            seeAlso: ["martlet remote status", "martlet remote delete"])
    }

    @OptionGroup var output: OutputOptions
    @OptionGroup(title: "Connection options") var connection: ClusterOptions

    func run() throws {
        try ClusterSession.run(connection) { session in
            let status = try session.call { session.admin.backup.send(.claim, completion: $0) }
            session.write(output.choose("the backup goes on in the store \(status.store)\n", result: status.store))
        }
    }
}
