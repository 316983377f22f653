import MartletAdminCore
import MartletCommandSession
import MartletPlainText
import MartletRuntime

extension ClusterSession {
    /// Finds the open transactions of the chosen partitions, and which of them hang.
    func survey(_ scope: PartitionOptions) throws -> TransactionSurvey {
        try call { admin.transactions.survey(topic: scope.topic, partition: scope.partition, completion: $0) }
    }

    /// Prints rows of a survey, and how to abort those that hang.
    func show(_ rows: [TransactionSurvey.Row], json: Bool) {
        let now = eventLoop.wallTime
        var text = ""
        if json {
            for row in rows { text += "\(row.json(now: now))\n" }
        } else if !rows.isEmpty {
            var table = TextTable(TransactionSurvey.Row.headings, overflow: .wrap)
            for row in rows { table.append(row.cells(now: now)) }
            text = table.fitted
            let commands = rows.filter(\.isHanging).map { "  \(hint($0.abortCommand))\n" }
            if !commands.isEmpty { text += "\nTo abort what hangs:\n\(commands.joined())" }
        }
        write(text)
    }
}
