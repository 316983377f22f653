import Admin
import Bytes
import CommandSession
import KafkaClientCore
import PlainText

extension GroupReport {
    /// The partitions of a share group, who holds what, and why dead letters wait.
    var shareText: String {
        var partitions = TextTable(
            ["topic", "partition", "start", "lag", "waiting", "in flight", "retrying", "dead", "oldest"], indentation: 2
        )
        var (held, problems) = ([String: [String]](), "")
        for row in rows {
            let details = row.share?.details
            let counts = [
                row.committed?.offset, row.lag, row.share?.waiting, details?.inFlight, details?.retrying, details?.dead,
            ]
            partitions.append(
                [row.partition.topic, "\(row.partition.partition)"] + counts.map { $0.map(String.init) ?? "-" } + [
                    row.lagMilliseconds(now: now).map(Waiting.text) ?? "-"
                ])
            for lock in details?.locks ?? [] {
                held[lock.member, default: []].append(
                    "\(row.partition)@\(Set([lock.offsets.lowerBound, lock.offsets.upperBound]).sorted().map(String.init).joined(separator: "-"))"
                )
            }
            if let rewound = details?.rewound, rewound > 0 {
                problems +=
                    "  \(row.partition): the log has lost records, so the group went back by \(counted(rewound, "offset"))\n"
            }
            if let details, details.dying > 0 {
                problems +=
                    "  \(row.partition): \(counted(details.dying, "dead letter")) not written yet\(details.problem.map { ": \($0.printable)" } ?? "")\n"
            }
        }
        var members = TextTable(["member", "client", "host", "partitions", "holds"], indentation: 2)
        for id in Set(description.members.map(\.id) + held.keys).sorted() {
            let member = description.members.first { $0.id == id }
            members.append(
                [
                    id, member?.clientId, member?.host, member.map { "\($0.assignment.count)" },
                    held[id]?.joined(separator: ", "),
                ].map { $0 ?? "-" })
        }
        return [partitions, members].filter { !$0.isEmpty }.map(\.fitted).joined() + problems
    }
}
