import Admin
import ArgumentParsing
import KafkaClientCore
import KafkaProtocol
import TextFormats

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

    @Argument(valueName: "GROUP", help: "The name of the group.")
    var group: String
    @Flag(help: "Write the events and the awaited members, one JSON object per line.")
    var json = false
    @OptionGroup(title: "Connection options") var connection: ConnectionOptions

    func run() throws {
        try ClusterSession.run(connection) { session in
            session.client.admin.groups.history(of: group) { result in
                switch result {
                case .failure(let error): session.fail(error)
                case .success(let history): json ? write(history, session) : examine(history, session)
                }
            }
        }
    }

    private func write(_ history: GroupHistory?, _ session: ClusterSession) {
        guard let history else { return notThere(session) }
        session.write(history.events.reduce(into: []) { $0.appendEvent($1) })
        session.write(history.awaited.reduce(into: []) { $0.appendAwaited($1) })
        session.finish()
    }

    /// Prints why there is no history: the group does not exist, or its broker keeps no history.
    private func notThere(_ session: ClusterSession) {
        session.client.admin.groups.describe(group) { result in
            switch result {
            case .failure(let error): session.fail(error)
            case .success:
                session.fail(ClientError(.unsupportedVersion, "this broker keeps no history of groups"))
            }
        }
    }

    private func examine(_ history: GroupHistory?, _ session: ClusterSession) {
        session.examine(group) { result in
            switch result {
            case .success(let report):
                tell(history, report, session)
            case .failure(let error) where error.code == .broker(.groupIdNotFound) && history != nil:
                tell(history, nil, session)
            case .failure(let error): session.fail(error)
            }
        }
    }

    private func tell(_ history: GroupHistory?, _ report: GroupReport?, _ session: ClusterSession) {
        let command = session.hint("martlet group describe \(group.printable)")
        let story = GroupTimeline(group: group, history: history, report: report, command: command)
        session.write(story.text(session.terminal.outputStyle))
        let hasProblems = report.map(session.reportProblems) ?? false
        session.finish(hasProblems ? .failure : .success)
    }
}

extension [UInt8] {
    fileprivate mutating func appendEvent(_ event: GroupHistory.Event) {
        append(
            contentsOf: "{\"time\":\"\(Instant.text(event.time))\",\"generation\":\(event.generation),\"event\":".utf8)
        appendJSON(event.kind.utf8)
        appendMember(event.member)
        append(contentsOf: ",\"reason\":".utf8)
        appendJSON(event.reason.utf8)
        append(contentsOf: ",\"count\":\(event.count)".utf8)
        appendTime("firstTime", event.firstTime)
        append(contentsOf: "}\n".utf8)
    }

    fileprivate mutating func appendAwaited(_ awaited: GroupHistory.Awaited) {
        append(contentsOf: "{\"event\":\"awaited\"".utf8)
        appendMember(awaited.member)
        append(contentsOf: ",\"task\":".utf8)
        appendJSON(awaited.task.utf8)
        appendTime("since", awaited.since)
        appendTime("lastHeard", awaited.lastHeard)
        appendTime("deadline", awaited.deadline)
        appendTime("sessionEnd", awaited.sessionEnd)
        append(contentsOf: "}\n".utf8)
    }

    private mutating func appendMember(_ member: GroupHistory.Member?) {
        let fields = [
            ("member", member?.id), ("instance", member?.instanceId), ("client", member?.clientId),
            ("host", member?.host),
        ]
        for (name, value) in fields {
            append(contentsOf: ",\"\(name)\":".utf8)
            appendJSON(optional: value.flatMap { $0.isEmpty ? nil : $0 })
        }
    }

    private mutating func appendTime(_ name: String, _ time: Int64?) {
        append(contentsOf: ",\"\(name)\":".utf8)
        appendJSON(optional: time.map(Instant.text))
    }
}
