import MartletAdminCore
import MartletClocks
import MartletCommandSession
import MartletPlainText

/// The members that a group waits for, as readable text.
extension GroupTimeline {
    func waiting(_ history: GroupHistory, _ report: GroupReport) -> String {
        let left = history.awaitedUntil.map { Waiting.text(max(0, $0 - report.now.timestamp)) }
        guard !history.awaited.isEmpty else {
            guard let left else { return "" }
            return report.description.kind == .classic
                ? "It waits for more members to join, for another \(left).\n"
                : "Its partitions will be assigned again in \(left).\n"
        }
        let limit = left.map { ", for another \($0)" } ?? ""
        var text = "It waits for \(counted(history.awaited.count, "member"))\(limit):\n"
        let hasInstances = history.awaited.contains { $0.member.instanceId != nil }
        let headings = ["member", "client", "host"] + (hasInstances ? ["instance"] : [])
        var table = TextTable(
            headings + ["awaited", "for", "last heard from", "removed"], indentation: 2, overflow: .wrap)
        for awaited in history.awaited {
            let member = [awaited.member.id, awaited.member.clientId, awaited.member.host]
            let instance = hasInstances ? [awaited.member.instanceId ?? ""] : []
            let times = [
                awaited.since.map { Waiting.text(report.now.ageMs(of: $0)) } ?? "",
                awaited.lastHeard.map { "\(Waiting.text(report.now.ageMs(of: $0))) ago" } ?? "",
                awaited.end(now: report.now),
            ]
            table.append((member + instance + [awaited.task] + times).map { $0.isEmpty ? "-" : $0 })
        }
        text += table.fitted
        return text
    }
}

extension GroupHistory.Member {
    /// The member's client ID and host as readable text: `app on 10.0.0.7`.
    var whereabouts: String {
        let instance = instanceId.map { ", instance \($0)" } ?? ""
        return "\(clientId) on \(host)\(instance)".onOneLine
    }
}

extension GroupHistory.Event {
    /// The reason of the event, and how often it happened.
    var why: String { count > 1 ? "\(reason) (\(grouped(count)) times since \(Instant.text(firstTime)))" : reason }
}

extension GroupHistory.Awaited {
    /// When the member will be removed; empty if unknown.
    fileprivate func end(now: WallTime) -> String {
        func left(_ time: Int64) -> String { "in \(Waiting.text(max(0, time - now.timestamp)))" }
        switch (deadline, sessionEnd) {
        case (let deadline?, let session?) where session < deadline:
            return "\(left(session)) if not heard from, else \(left(deadline))"
        case (let deadline?, _): return left(deadline)
        case (nil, let session?): return "\(left(session)) if not heard from"
        case (nil, nil): return ""
        }
    }
}
