import MartletAdminCore
import MartletArgumentParsing
import MartletCommandSession
import MartletKafkaClientCore
import MartletPlainText

struct GroupListCommand: ParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "list", abstract: "List groups with their lag",
            discussion: """
                A terminal shows a table; a pipe or a file gets only the names, unless --long is given. The lag is the \
                number of offsets from the group's commits to the last records. Those of partitions without a committed \
                offset follow it, as in '7 (+120 without a commit)'. The status is 1 if a lag cannot be found out.
                """,
            examples: [
                Example("all groups", "martlet group list"),
                Example("those that read a topic", "martlet group list --long | grep orders"),
                Example("groups without members, as JSON", "martlet group list --state empty --json"),
            ], seeAlso: ["martlet group describe"])
    }

    @Option(valueName: "STATE[,…]", help: "List only groups in these states, such as stable or empty.")
    var state: GroupStates?
    @Option(valueName: "TYPE[,…]", help: "List only groups of these types: classic, consumer, share or streams.")
    var type: GroupTypes?
    @OptionGroup var format: ListOptions
    @OptionGroup(title: "Connection options") var connection: ClusterOptions

    func run() throws {
        try ClusterSession.run(connection) { session in
            let all = try session.call(session.admin.groups.listAvailable)
            let groups = all.items.filter(isWanted)
            for problem in all.problems { session.report(problem, "; its groups are missing") }
            if format.json || format.long || session.terminal.isOutputInteractive {
                try showSummaries(of: groups, session)
            } else {
                session.write(groups.map { "\($0.name)\n" }.joined())
            }
            guard all.problems.isEmpty else { throw ExitCode.failure }
        }
    }

    private func showSummaries(of groups: [ListedGroup], _ session: ClusterSession) throws {
        let summaries = try session.call { session.admin.groups.summarize(groups, completion: $0) }
        if format.json {
            session.write(summaries.items.jsonLines)
        } else if !groups.isEmpty {
            session.write(TextTable(groups: summaries.items).fitted)
        }
        try session.failIfIncomplete(
            because: summaries.problems.map(\.description) + unknownLags(among: summaries.items))
    }

    /// A sentence about the groups with an offset in a partition whose end is not known, if there are any.
    private func unknownLags(among summaries: [GroupSummary]) -> [String] {
        let names = summaries.filter(\.hasUnknownLag).map(\.group.name)
        return names.isEmpty ? [] : ["the lag of \(named(names)) is not known: a partition has no leader that responds"]
    }

    private func isWanted(_ group: ListedGroup) -> Bool {
        (state?.names.contains(GroupStates.plain(group.state ?? "")) ?? true)
            && (type?.names.contains(group.type?.lowercased() ?? "") ?? true)
    }
}

extension TextTable {
    init(groups: some Sequence<GroupSummary>) {
        self.init(["group", "lag", "state", "topics", "type", "protocol"])
        for summary in groups {
            let group = summary.group
            var lag = Cell.count(summary.lag)
            if let uncommitted = summary.uncommitted, uncommitted > 0 {
                lag += " (+\(Cell.count(uncommitted)) without a commit)"
            }
            append([
                group.name, lag, group.state ?? "-", Cell.names(summary.topics), group.type ?? "-",
                group.protocolType,
            ])
        }
    }
}
