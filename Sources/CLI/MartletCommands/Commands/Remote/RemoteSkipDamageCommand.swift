import MartletArgumentParsing
import MartletCommandSession
import MartletKafkaMessages
import MartletPlainText
import MartletServerAdmin

struct RemoteSkipDamageCommand: ParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "skip-damage", abstract: "Let partitions recover without their damaged records",
            discussion: """
                A partition that meets a missing or corrupt object while it recovers from the bucket does not serve. After \
                this command, the partitions that recover now skip the damaged records, and keep all others. Their \
                leaders log the skipped offsets. They also abort their open transactions whose coordinators do not respond.
                """,
            examples: [Example("go on with what is intact", "martlet remote skip-damage")],
            seeAlso: ["martlet remote status", "martlet remote verify"])
    }

    @OptionGroup var confirmation: ConfirmationOptions
    @OptionGroup var output: OutputOptions
    @OptionGroup(title: "Connection options") var connection: ClusterOptions

    func run() throws {
        try confirmation.requireConfirmation(
            warning: "The damaged records are lost. If tombstones are among them, deleted keys come back",
            action: "Skip the damaged records", declined: "nothing is skipped")
        try ClusterSession.run(connection) { session in
            let status = try session.call { session.admin.backup.send(.skipDamage, completion: $0) }
            let count = counted(status.recoveringPartitions, "recovering partition")
            session.write(output.choose("damaged records are skipped in \(count)\n", result: "skipping"))
        }
    }
}
