import MartletAdminCore
import MartletArgumentParsing
import MartletCommandSession
import MartletKafkaClientCore
import MartletPlainText
import MartletTextFormats

struct QueueDescribeCommand: ParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "describe", abstract: "Show the jobs, workers and settings of a queue",
            discussion:
                "It shows each share group that reads the queue, as 'martlet group describe' does, and its settings.",
            examples: [Example("one queue", "martlet queue describe mails")],
            seeAlso: ["martlet queue list", "martlet group dead-letters"])
    }

    @Argument(valueName: "NAME", kind: .topic, help: "The name of the topic of the jobs.")
    var name: String
    @Flag(help: "Write one JSON object for each group.")
    var json = false
    @OptionGroup(title: "Connection options") var connection: ClusterOptions

    func run() throws {
        try ClusterSession.run(connection) { session in
            let queues = try session.call { session.admin.queues.list(topic: name, completion: $0) }
            if let problem = queues.problems.first { throw problem }
            guard !queues.items.isEmpty else {
                throw CommandFailure(
                    "no share group has a position in \(name.onOneLine)",
                    advice: "'martlet queue list' shows the queues.")
            }
            try describe(queues.items, in: session)
        }
    }

    private func describe(_ queues: [QueueSummary], in session: ClusterSession) throws {
        var hasFailed = false
        for queue in queues {
            let report = try session.call { session.admin.groups.report(on: queue.groupName, completion: $0) }
            if json {
                session.write("\(queue.json.merging(JSON(members: ["report": report.json])))\n")
            } else {
                session.write(report.text(session.terminal.outputStyle) + settingsText(of: queue))
            }
            let hasProblems = session.reportProblems(of: report)
            if hasProblems { hasFailed = true }
        }
        if hasFailed { throw ExitCode.failure }
    }

    private func settingsText(of queue: QueueSummary) -> String {
        guard let settings = queue.settings else { return "  you may not read the group's settings\n" }
        guard !settings.isEmpty else { return "" }
        var table = TextTable(["setting", "value"], indentation: 2)
        for (name, value) in settings.sorted(by: { $0.key < $1.key }) { table.append([name, value]) }
        return table.fitted
    }
}
