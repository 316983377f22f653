import MartletArgumentParsing

struct RemoteCommand: ParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "remote", abstract: "Back up a cluster to an object store, and restore it",
            discussion: """
                A cluster whose brokers have the setting martlet.remote.url keeps a backup in a bucket of Amazon S3 or \
                of a compatible server, or in a directory. It writes a restore point about once a minute. The commands \
                that take a URL need no broker.
                """,
            examples: [
                Example("check a bucket", "martlet remote check s3://backups/production"),
                Example("see how old the backup is", "martlet remote status"),
                Example("see what a restore would do", "martlet remote restore s3://backups/production --dry-run"),
            ],
            subcommands: [
                RemoteCheckCommand.self, RemoteStatusCommand.self, RemoteCheckpointCommand.self,
                RemotePointsCommand.self, RemoteVerifyCommand.self, RemoteRestoreCommand.self,
                RemoteSkipDamageCommand.self,
                RemoteDisableCommand.self, RemoteEnableCommand.self, RemoteClaimCommand.self, RemoteDeleteCommand.self,
            ], seeAlso: ["martlet doctor"])
    }
}
