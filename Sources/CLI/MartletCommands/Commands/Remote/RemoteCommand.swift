import ArgumentParsing

struct RemoteCommand: ParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "remote", abstract: "Check an object store",
            discussion: """
                An object store is a bucket of Amazon S3 or of a compatible server, or a directory. Brokers do not \
                store records there yet.
                """,
            examples: [Example("check a bucket", "martlet remote check s3://backups/production")],
            subcommands: [RemoteCheckCommand.self], seeAlso: ["martlet doctor"])
    }
}
