import MartletAdminCore
import MartletArgumentParsing
import MartletCommandSession
import MartletPlainText

/// The history of a group as readable text.
struct GroupTimeline {
    /// How many of the partitions with unread records are listed.
    private static let laggardsShown = 5

    let group: String
    /// Nil if the broker keeps no history.
    let history: GroupHistory?
    /// Nil if the group does not exist any more.
    let report: GroupReport?
    /// The command that shows all partitions of the group.
    let command: String

    func text(_ style: Style) -> String {
        var text = "\(style.bold(group.onOneLine)) \(status)\n"
        if let history {
            text += "\n" + rebalances(history)
            if let report { text += waiting(history, report) }
            if !history.events.isEmpty { text += "\n" + table(history) }
        }
        if let report { text += "\n" + laggards(report) }
        return text + "\n" + historyNote
    }

    private var status: String {
        guard let report else { return "does not exist any more" }
        let description = report.description
        let count = description.members.count
        let members = count == 0 ? "no members" : counted(count, "member")
        let epoch = description.epoch.map { ", epoch \($0)" } ?? ""
        return "is \(description.stateText): \(members)\(epoch) (\(description.kind.rawValue))"
    }

    private var historyNote: String {
        guard let history else {
            return "This broker keeps no history of groups.\n"
        }
        return
            "The history begins at \(Instant.text(history.since)), when the coordinator started. A restart clears it.\n"
    }

    // MARK: Rebalances

    private func rebalances(_ history: GroupHistory) -> String {
        let starts = history.events.filter { $0.kind == Kind.started }
        guard let index = history.events.lastIndex(where: { $0.kind == Kind.started }) else {
            return "The history has no rebalance.\n" + refusals(history)
        }
        let last = history.events[index]
        let cause = last.member.map { " (\($0.whereabouts))" } ?? ""
        var text = "The last rebalance began at \(Instant.text(last.time)): \(last.reason.onOneLine)\(cause)."
        if let end = history.events[index...].first(where: { $0.kind == Kind.ended }) {
            text += " It took \(Waiting.text(max(0, end.time &- last.time)))."
        }
        let count = starts.count == 1 ? "one rebalance" : "\(starts.count) rebalances"
        text += " The history has \(count)"
        let evicted = history.events.filter { $0.kind == Kind.evicted }.count
        if evicted > 0 { text += "; members were removed \(GroupTimeline.times(evicted))" }
        return text + ".\n" + refusals(history)
    }

    private func refusals(_ history: GroupHistory) -> String {
        let count = history.events.reduce(0) { $0 + ($1.kind == Kind.refused ? $1.count : 0) }
        return count == 0 ? "" : "Requests of members were refused \(GroupTimeline.times(count)).\n"
    }

    private static func times(_ count: Int) -> String { count == 1 ? "once" : "\(grouped(count)) times" }

    private enum Kind {
        static let started = "rebalance started"
        static let ended = "rebalance ended"
        static let evicted = "evicted"
        static let refused = "refused"
    }

    private func table(_ history: GroupHistory) -> String {
        let hasInstances = history.events.contains { $0.member?.instanceId != nil }
        let headings = ["time", "generation", "event", "member", "client", "host"]
        var table = TextTable(headings + (hasInstances ? ["instance"] : []) + ["why"], overflow: .lastColumnBelow)
        for event in history.events {
            let member = event.member.map { [$0.id, $0.clientId, $0.host] } ?? ["", "", ""]
            let instance = hasInstances ? [event.member?.instanceId ?? ""] : []
            let cells = ["\(event.generation)", event.kind] + member + instance
            table.append([Instant.text(event.time)] + cells.map { $0.isEmpty ? "-" : $0 } + [event.why])
        }
        return table.fitted
    }

    // MARK: Lag

    private func laggards(_ report: GroupReport) -> String {
        lagging(report) + report.lagNotes.map { sentenceCased("\($0).\n") }.joined()
    }

    private func sentenceCased(_ text: String) -> String { "\(text.prefix(1).uppercased())\(text.dropFirst())" }

    private func lagging(_ report: GroupReport) -> String {
        let behind = report.waitingRows.sorted { ($0.lag ?? 0) > ($1.lag ?? 0) }
        guard !behind.isEmpty else {
            guard report.unknownEnds.isEmpty else {
                return "There are no unread records in the partitions whose ends are known.\n"
            }
            return !report.uncommittedNotes.isEmpty
                ? "There are no unread records in partitions with a committed offset.\n"
                : "There are no unread records.\n"
        }
        var text = sentenceCased("\(report.waitingText) in \(counted(behind.count, "partition")):\n")
        for row in behind.prefix(GroupTimeline.laggardsShown) {
            let age = row.lagMilliseconds(now: report.now).map { ", the oldest for \(Waiting.text($0))" } ?? ""
            let reader =
                row.member.map { "read by \($0.id.onOneLine) (\($0.whereabouts))" } ?? "not assigned to any member"
            text += "  \(row.partition): \(row.lag ?? 0)\(age), \(reader)\n"
        }
        if behind.count > GroupTimeline.laggardsShown {
            text += "  and \(behind.count - GroupTimeline.laggardsShown) more: see '\(command)'\n"
        }
        return text
    }
}
