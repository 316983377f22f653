import MartletAdminCore
import MartletArgumentParsing
import MartletCommandSession
import MartletKafkaClientCore
import MartletKafkaProtocol
import MartletPlainText

struct GroupExplainCommand: ParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "explain",
            abstract: "Show the history of a group: why it rebalanced, and what it has not read",
            discussion: """
                While a group rebalances, this command shows which members it waits for, since when, and when it will \
                continue without them.
                A coordinator stores the last 64 events of each group: members that joined, left or were removed, with \
                the reason; rebalances; assignments. It also stores the last 16 clients whose requests were refused, \
                with the reason and the number of requests. This history is kept in memory only, so a restart clears \
                it. Apache Kafka's brokers keep no history; for their groups this command shows only the lag.
                """,
            examples: [
                Example("see why a group rebalanced", "martlet group explain billing"),
                Example(
                    "the events and awaited members, one JSON object per line", "martlet group explain billing --json"),
            ], seeAlso: ["martlet group describe"])
    }

    @Argument(valueName: "GROUP", kind: .group, help: "The name of the group.")
    var group: String
    @Flag(help: "Write the events and the awaited members, one JSON object per line.")
    var json = false
    @OptionGroup(title: "Connection options") var connection: ClusterOptions

    func run() throws {
        try ClusterSession.run(connection) { session in
            let history = try session.call { session.admin.groups.history(of: group, completion: $0) }
            if json { return try write(history, session) }
            try show(history, findReport(hasHistory: history != nil, session), session)
        }
    }

    private func write(_ history: GroupHistory?, _ session: ClusterSession) throws {
        guard let history else {
            // This throws if the reason is that the group does not exist.
            _ = try session.call { session.admin.groups.describe(group, completion: $0) }
            throw ClientError(.unsupportedVersion, "this broker keeps no history of groups")
        }
        session.write(history.events.jsonLines)
        session.write(history.awaited.jsonLines)
    }

    /// Returns nil for a group of which only the history is left.
    private func findReport(hasHistory: Bool, _ session: ClusterSession) throws -> GroupReport? {
        do {
            return try session.call { session.admin.groups.report(on: group, completion: $0) }
        } catch let error as ClientError where error.code == .broker(.groupIdNotFound) && hasHistory {
            return nil
        }
    }

    private func show(_ history: GroupHistory?, _ report: GroupReport?, _ session: ClusterSession) throws {
        let command = session.hint("martlet group describe \(group.onOneLine)")
        let story = GroupTimeline(group: group, history: history, report: report, command: command)
        session.write(story.text(session.terminal.outputStyle))
        let hasProblems = report.map(session.reportProblems) ?? false
        if hasProblems { throw ExitCode.failure }
    }
}
