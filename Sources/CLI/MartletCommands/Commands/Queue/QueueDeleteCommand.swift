import MartletAdminCore
import MartletArgumentParsing
import MartletCommandSession
import MartletKafkaClientCore
import MartletPlainText
import MartletTextFormats

struct QueueDeleteCommand: ParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "delete", abstract: "Delete a queue with its jobs, its dead letters and its share group",
            discussion: """
                This cannot be undone. On a terminal the command asks first. It deletes nothing while workers run, or if \
                another group uses one of the queue's topics, or if the queue's group reads another topic.
                """,
            examples: [Example("one queue", "martlet queue delete mails")], seeAlso: ["martlet queue list"])
    }

    @Argument(valueName: "NAME", kind: .topic, help: "The name of the topic of the jobs.")
    var name: String
    @Option(name: .long(short: "g"), valueName: "GROUP", help: "The share group. (default: the one that reads NAME)")
    var group: String?
    @OptionGroup var confirmation: ConfirmationOptions
    @OptionGroup var output: OutputOptions
    @OptionGroup(title: "Connection options") var connection: ClusterOptions

    func run() throws {
        try confirmation.confirmDeletion(
            of: "queue \(name) with all jobs and dead letters", at: connection.bootstrap.argumentText)
        try ClusterSession.run(connection) { session in
            let deletion = QueueDeletion(name: name, group: group, client: session.client)
            do {
                try session.call { deletion.run(completion: $0) }
            } catch {
                guard !deletion.deletedParts.isEmpty else { throw error }
                show(deletion, as: "incomplete", in: session)
                if let error = error as? ClientError { session.report(error) }
                session.terminal.writeError(
                    "To delete the rest, repeat the command with --group \(deletion.group.onOneLine).\n")
                throw ExitCode.failure
            }
            show(deletion, as: "deleted", in: session)
        }
    }

    private func show(_ deletion: QueueDeletion, as result: String, in session: ClusterSession) {
        let text = deletion.deletedParts.map { "deleted \($0.onOneLine)\n" }.joined()
        let json = JSON(members: [
            "queue": .string(deletion.name), "group": .string(deletion.group),
            "deleted": .strings(deletion.deletedParts),
        ])
        session.write(output.choose(text, result: result, of: json))
    }
}
