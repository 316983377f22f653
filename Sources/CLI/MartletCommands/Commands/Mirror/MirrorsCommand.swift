import MartletArgumentParsing

struct MirrorsCommand: ParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "mirror", abstract: "Mirror topics from another cluster, with the same offsets",
            discussion: """
                A mirror runs in the brokers of this cluster. It fetches topics with their records and settings, the offsets of \
                groups, ACLs and schemas from Martlet or from Kafka 2.1 and later. A mirrored topic can be read at any time, and takes \
                records of its own once it is promoted.
                """,
            examples: [
                Example(
                    "mirror all topics whose names begin with orders",
                    "martlet mirror create --from kafka.example:9092 'orders*'"),
                Example("see how far it is", "martlet mirror status"),
                Example(
                    "switch over, when the source's producers have stopped", "martlet mirror promote kafka.example"),
            ],
            subcommands: [
                MirrorCreateCommand.self, MirrorRunCommand.self, MirrorListCommand.self, MirrorStatusCommand.self,
                MirrorPauseCommand.self, MirrorResumeCommand.self, MirrorAlterCommand.self, MirrorPromoteCommand.self,
                MirrorVerifyCommand.self, MirrorRecopyCommand.self, MirrorDeleteCommand.self,
            ])
    }
}
