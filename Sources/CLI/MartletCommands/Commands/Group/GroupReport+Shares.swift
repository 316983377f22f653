import MartletAdminCore
import MartletBytes
import MartletClocks
import MartletCommandSession
import MartletKafkaClientCore
import MartletKafkaMessages
import MartletPlainText

extension GroupReport {
    /// The partitions of a share group, who holds what, which keys are blocked, and why records wait.
    var shareText: String {
        let tables = [sharePartitionTable, holderTable, jobTable, blockedKeyTable].filter { !$0.isEmpty }
        let notes = [unshownJobsNote, unshownKeysNote].compactMap(\.self) + rows.flatMap(shareNotes)
        return tables.map(\.fitted).joined() + notes.map { "  \($0)\n" }.joined()
    }

    /// The table has the columns for scheduled records only if there are any.
    private var sharePartitionTable: TextTable {
        let hasScheduled = rows.contains { $0.share?.details?.deferral?.scheduled ?? 0 > 0 }
        let headings = ["topic", "partition", "start", "lag", "waiting", "in flight", "retrying", "dead", "oldest"]
        var table = TextTable(headings + (hasScheduled ? ["scheduled", "next due"] : []), indentation: 2)
        for row in rows {
            let details = row.share?.details
            let counts = [
                row.committed?.offset, row.lag, row.share?.waiting, details?.inFlight, details?.retrying, details?.dead,
            ]
            var cells: [String?] = [row.partition.topic, "\(row.partition.partition)"]
            cells += counts.map { $0.map(String.init) }
            cells.append(row.lagMilliseconds(now: now).map(Waiting.text))
            if hasScheduled {
                cells.append("\(details?.deferral?.scheduled ?? 0)")
                cells.append(details?.deferral?.nextDueTime.map(dueText))
            }
            table.append(cells.map { $0 ?? "-" })
        }
        return table
    }

    private func dueText(_ time: Int64) -> String {
        time > now.timestamp ? "in \(Waiting.text(time - now.timestamp))" : "now"
    }

    private var holderTable: TextTable {
        var held: [String: [String]] = [:]
        for row in rows {
            for lock in row.share?.details?.locks ?? [] {
                let records = RecordRange(partition: row.partition, offsets: lock.offsets)
                held[lock.member, default: []].append(records.description)
            }
        }
        var table = TextTable(["member", "client", "host", "partitions", "holds"], indentation: 2)
        for id in Set(description.members.map(\.id) + held.keys).sorted() {
            let member = description.members.first { $0.id == id }
            let partitionCount = member.map { "\($0.assignment.count)" }
            let cells = [id, member?.clientId, member?.host, partitionCount, held[id]?.joined(separator: ", ")]
            table.append(cells.map { $0 ?? "-" })
        }
        return table
    }

    /// The jobs whose locks end first come first.
    private var jobTable: TextTable {
        var all: [(partition: TopicPartition, job: ShareProgress.Job)] = []
        for row in rows {
            for job in row.share?.details?.jobs ?? [] { all.append((row.partition, job)) }
        }
        all.sort { $0.job.lock.ends(before: $1.job.lock) }
        var table = TextTable(["job in flight", "key", "attempt", "time left", "member"], indentation: 2)
        for (partition, job) in all {
            let cells = [
                "\(partition)@\(job.offset)", job.key.map { String(decoding: $0, as: UTF8.self) },
                String(job.lock.attempt), Waiting.text(job.lock.remainingMs), job.lock.member,
            ]
            table.append(cells.map { $0 ?? "-" })
        }
        return table
    }

    private var unshownJobsNote: String? {
        let count = rows.compactMap(\.share?.details).sum { $0.inFlight &- Int64($0.jobs.count) }
        return count > 0 ? "and \(counted(count, "more job")) in flight" : nil
    }

    private var blockedKeyTable: TextTable {
        var all: [(partition: TopicPartition, blocked: ShareProgress.BlockedKey)] = []
        for row in rows {
            for blocked in row.share?.details?.deferral?.blockedKeys ?? [] { all.append((row.partition, blocked)) }
        }
        all.sort { $0.blocked.isListed(before: $1.blocked) }
        var table = TextTable(["blocked key", "by record", "which is", "waiting"], indentation: 2)
        for (partition, blocked) in all.prefix(GroupAdmin.maximumShownKeys) {
            let key = blocked.key.map { String(decoding: $0, as: UTF8.self) } ?? "-"
            table.append([key, "\(partition)@\(blocked.offset)", blocked.reason.text, "\(blocked.waiting)"])
        }
        return table
    }

    private var unshownKeysNote: String? {
        let count = rows.reduce(0) { $0 + ($1.share?.details?.deferral?.blockedKeyCount ?? 0) }
        guard count > GroupAdmin.maximumShownKeys else { return nil }
        return "and \(counted(count - GroupAdmin.maximumShownKeys, "more blocked key"))"
    }

    private func shareNotes(of row: Row) -> [String] {
        guard let details = row.share?.details else { return [] }
        var notes: [String] = []
        if details.rewound > 0 {
            notes.append("the log has lost records, so the group went back by \(counted(details.rewound, "offset"))")
        }
        if let warning = row.share?.retentionWarning { notes.append(warning) }
        if details.deleted > 0 {
            notes.append(
                "the log has deleted \(countedByOffsets(details.deleted, "record")) that the group had not finished")
        }
        if details.skipped > 0 {
            notes.append(
                "the group began at the end, and has skipped \(countedByOffsets(details.skipped, "earlier record"))")
        }
        if details.dying > 0 {
            let reason = details.problem.map { ": \($0.onOneLine)" } ?? ""
            notes.append("\(counted(details.dying, "dead letter")) not written yet\(reason)")
        }
        if let problem = details.deliveryProblem { notes.append("later records wait: \(problem.onOneLine)") }
        return notes.map { "\(row.partition): \($0)" }
    }
}

extension BlockedKeyReason {
    fileprivate var text: String {
        switch self {
        case .dead: "dead"
        case .pendingDeadLetter: "waiting for its dead letter"
        case .retrying: "retrying"
        case .scheduled: "scheduled"
        }
    }
}
