import MartletAdminCore
import MartletArgumentParsing
import MartletBytes
import MartletCommandSession
import MartletKafkaClientCore
import MartletPlainText
import MartletTextFormats

struct GroupDescribeCommand: ParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "describe",
            abstract: "Show the members, offsets and lag of groups",
            discussion: """
                The lag is shown as the number of offsets up to the last record, and as the age of the oldest unread one. A \
                partition without a committed offset has no lag, because brokers do not know the auto.offset.reset of \
                its reader. Such partitions are counted separately, with all their records. If the end of a partition \
                is unknown, the command prints an error and ends with status 1.

                A running group whose offset does not move although records wait is reported as stuck, with that offset.

                The last lines show the lag of the last 24 hours, and say when it began to rise and when it peaked.
                """,
            examples: [
                Example("one group", "martlet group describe billing"),
                Example("all groups, one JSON object per line", "martlet group describe --json"),
            ], seeAlso: ["martlet group list", "martlet group explain"])
    }

    @Argument(isRequired: false, valueName: "GROUP", kind: .group, help: "Names of the groups. (default: all)")
    var groups: [String]
    @Flag(help: "Write one JSON object per line.")
    var json = false
    @Flag(help: "With --json, add the samples of the last 24 hours.")
    var history = false
    @OptionGroup(title: "Connection options") var connection: ClusterOptions

    func run() throws {
        try ClusterSession.run(connection) { session in
            var hasFailed = false
            // One group after another, so that many groups do not burden the brokers.
            for name in groups.isEmpty ? try allGroups(session) : groups {
                do {
                    let report = try session.call { session.admin.groups.report(on: name, completion: $0) }
                    let isStillRead = session.write(try format(report, session))
                    guard isStillRead else { return }
                    let hasProblems = session.reportProblems(of: report)
                    if hasProblems { hasFailed = true }
                } catch let error as ClientError {
                    session.report(error)
                    hasFailed = true
                }
            }
            if hasFailed { throw ExitCode.failure }
        }
    }

    /// Leaves out groups of other types, which cannot be described.
    private func allGroups(_ session: ClusterSession) throws -> [String] {
        let all = try session.call(session.admin.groups.list)
        return all.filter { GroupDescription.Kind(rawValue: $0.type ?? "classic") != nil }.map(\.name)
    }

    /// Makes the output for a group. A history that cannot be read does not fail the command.
    private func format(_ report: GroupReport, _ session: ClusterSession) throws -> String {
        if json, !history { return report.jsonLine }
        let result = try session.wait { session.admin.groups.lagTimeline(of: report.description.name, completion: $0) }
        if json {
            let timeline = try? result.get()
            return "\(report.json.merging(JSON(members: ["lagHistory": timeline?.json ?? .null])))\n"
        }
        let text = report.text(session.terminal.outputStyle)
        switch result {
        case .success(let timeline): return text + (timeline?.text ?? "")
        case .failure(let error): return text + "  no lag history: \(error.message.onOneLine)\n"
        }
    }
}

extension GroupDescription {
    /// The state as readable text: `preparing rebalance`.
    var stateText: String { state.lowercasedWords }
}

extension GroupReport {
    func text(_ style: Style) -> String {
        var head = [style.bold(description.name.onOneLine), description.stateText, description.kind.rawValue]
        if !["consumer", "", description.kind.rawValue].contains(description.protocolType) {
            head.append("protocol \(description.protocolType.onOneLine)")
        }
        if let epoch = description.epoch { head.append("epoch \(epoch)") }
        if !description.assignor.isEmpty { head.append("assignor \(description.assignor.onOneLine)") }
        head.append("coordinator \(description.coordinator)")
        var text = head.joined(separator: "  ") + "\n"
        let notes = lagNotes.map { "  \($0)\n" }.joined()
        if description.kind == .share { return text + shareText + notes }
        if !rows.isEmpty { text += table }
        for member in description.members where member.assignment.isEmpty {
            text += "  \(member.id.onOneLine) (\(member.whereabouts)) has no partitions\n"
        }
        if waitingCount > 0, rows.count > 1 {
            let age = lagMilliseconds.map { ", the oldest for \(Waiting.text($0))" } ?? ""
            text += "  \(waitingText)\(isLagComplete ? "" : " in the partitions whose ends are known")\(age)\n"
        }
        return text + notes
    }

    /// For example "up to 7 records wait".
    var waitingText: String {
        waitingCount == 1 ? "1 record waits" : "\(countedByOffsets(waitingCount, "record")) wait"
    }

    /// Sentences about where the group is stuck, and where the lag is not the number of unread records.
    var lagNotes: [String] {
        stuck.map { "the group is \($0.text)" } + [markersText].compactMap { $0 } + uncommittedNotes
    }

    private var markersText: String? {
        let partitions = rows.filter { ($0.lag ?? 0) > 0 && $0.isLagWithoutRecords }.map { "\($0.partition)" }
        guard !partitions.isEmpty else { return nil }
        return "the lag of \(named(partitions)) consists only of transaction markers or deleted records"
    }

    /// Sentences about the partitions that the lag does not include.
    var uncommittedNotes: [String] { [uncommittedText, unassignedText].compactMap { $0 } }

    private var unassignedText: String? {
        guard !unassigned.isEmpty else { return nil }
        return """
            \(counted(unassigned.count, "partition")) of the group's topics \(unassigned.count == 1 ? "has" : "have") \
            neither an offset nor a member: the lag leaves out \(countedByOffsets(unassigned.sum { $0.uncommitted ?? 0 }, "record"))
            """
    }

    /// A text about the assigned partitions without a committed offset; nil if there are none.
    var uncommittedText: String? {
        let count = rows.count { $0.committed == nil }
        guard count > 0 else { return nil }
        let records = countedByOffsets(rows.sum { $0.uncommitted ?? 0 }, "record")
        guard description.kind != .share else {
            return "no start offset yet in \(counted(count, "partition")): the lag leaves out \(records)"
        }
        return """
            \(counted(count, "partition")) \(count == 1 ? "is" : "are") read without a committed offset: \
            \(records) to read if auto.offset.reset is earliest, none if it is latest
            """
    }

    /// The table has a column for instance IDs only if a member has one.
    private var table: String {
        let hasInstances = description.members.contains { $0.instanceId != nil }
        let headings = ["topic", "partition", "committed", "end", "lag", "behind", "member"]
        var table = TextTable(headings + (hasInstances ? ["instance"] : []) + ["client", "host"], indentation: 2)
        for row in rows {
            let cells = [
                row.partition.topic, "\(row.partition.partition)", row.committed.map { "\($0.offset)" },
                row.end.map { "\($0)" }, row.lag.map { "\($0)" }, row.lagMilliseconds(now: now).map(Waiting.text),
                row.member?.id,
            ]
            let instance = hasInstances ? [row.member?.instanceId] : []
            table.append((cells + instance + [row.member?.clientId, row.member?.host]).map { $0 ?? "-" })
        }
        return table.fitted
    }
}

extension GroupDescription.Member {
    /// The member's client ID and host as readable text: `app on 10.0.0.7`. The instance ID follows if there is one.
    var whereabouts: String {
        let instance = instanceId.map { ", instance \($0)" } ?? ""
        return "\(clientId) on \(host)\(instance)".onOneLine
    }
}

extension ClusterSession {
    /// Prints the errors in a report.
    ///
    /// - Returns: whether there were any errors.
    func reportProblems(of report: GroupReport) -> Bool {
        for problem in report.problems {
            terminal.writeError("\(terminal.errorStyle.red("error")): \(problem)\n")
        }
        return !report.problems.isEmpty
    }
}
