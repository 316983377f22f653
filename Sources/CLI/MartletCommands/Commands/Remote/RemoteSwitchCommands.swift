import ArgumentParsing
import CommandSession
import KafkaMessages
import ServerAdmin

struct RemoteDisableCommand: ParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "disable", abstract: "End the backup",
            discussion: """
                The cluster forgets its store, and the brokers can then start without martlet.remote.url. The store \
                keeps its restore points until 'martlet remote remove' deletes it.
                """,
            examples: [Example("end the backup", "martlet remote disable")],
            seeAlso: ["martlet remote enable", "martlet remote remove"])
    }

    @Flag(help: "Also while partitions recover from the bucket. They lose the records that they have not downloaded.")
    var force = false
    @OptionGroup var confirmation: ConfirmationOptions
    @OptionGroup var output: OutputOptions
    @OptionGroup(title: "Connection options") var connection: ClusterOptions

    func run() throws {
        try confirmation.requireConfirmation(
            warning: "A backup that is enabled again has to upload all records again", action: "End the backup",
            declined: "the backup goes on")
        try ClusterSession.run(connection) { session in
            let disabled = session.orFail { (status: ManageBackupResponse) in
                guard status.kind == .disabled else {
                    return session.refuse(
                        "no backup has begun", "Remove martlet.remote.url from the brokers' settings.")
                }
                session.write(output.choose("the backup is disabled\n", result: "disabled"))
                session.finish()
            }
            session.admin.backup.send(.disable, isForced: force, completion: disabled)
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
            let enabled = session.orFail { (_: ManageBackupResponse) in
                session.write(output.choose("the backup is enabled\n", result: "enabled"))
                session.finish()
            }
            session.admin.backup.send(.enable, completion: enabled)
        }
    }
}
