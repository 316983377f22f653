import MartletArgumentParsing

struct QueueCommand: ParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "queue",
            abstract: "Create, show and delete queues of jobs",
            discussion: """
                A queue is a topic of jobs, a share group of workers, and a topic for the jobs that keep failing. The \
                commands of 'martlet group' show a queue's dead letters, and retry them.
                """,
            examples: [Example("a queue with the default settings", "martlet queue create mails")],
            subcommands: [
                QueueCreateCommand.self, QueueListCommand.self, QueueDescribeCommand.self, QueueDeleteCommand.self,
            ],
            seeAlso: ["martlet group describe", "martlet group dead-letters", "martlet group redrive"])
    }
}
