import MartletAdminCore
import MartletArgumentParsing
import MartletCommandSession
import MartletPlainText

struct QueueListCommand: ParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "list", abstract: "List queues with their unfinished and dead jobs",
            discussion: """
                Each topic in which a share group has a position counts as a queue. A terminal shows a table with a row \
                for each group; a pipe or a file gets only the names of the queues, unless --long is given.
                """,
            examples: [Example("all queues", "martlet queue list")], seeAlso: ["martlet queue describe"])
    }

    @OptionGroup var format: ListOptions
    @OptionGroup(title: "Connection options") var connection: ClusterOptions

    func run() throws {
        try ClusterSession.run(connection) { session in
            let queues = try session.call { session.admin.queues.list(completion: $0) }
            if format.json {
                session.write(queues.items.jsonLines)
            } else if format.long || session.terminal.isOutputInteractive {
                session.write(table(of: queues.items))
            } else {
                let names = Set(queues.items.flatMap(\.group.topics)).sorted()
                session.write(names.map { "\($0)\n" }.joined())
            }
            for problem in queues.problems { session.report(problem) }
            guard queues.problems.isEmpty else { throw ExitCode.failure }
        }
    }

    private func table(of queues: [QueueSummary]) -> String {
        guard !queues.isEmpty else { return "" }
        var table = TextTable(["queue", "group", "lag", "dead", "dead letters"])
        for queue in queues {
            table.append([
                Cell.names(queue.group.topics), queue.groupName, Cell.count(queue.group.lag),
                Cell.count(queue.group.details.deadCount), queue.deadLetterTopic ?? "-",
            ])
        }
        return table.fitted
    }
}
