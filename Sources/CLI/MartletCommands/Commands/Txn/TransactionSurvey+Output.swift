import MartletAdminCore
import MartletBytes
import MartletPlainText

extension TransactionSurvey.Row {
    static let headings = [
        "partition", "start offset", "transactional id", "producer", "state", "open for", "last record", "client",
        "host",
    ]

    func cells(now: Int64) -> [String] {
        let lastRecord = open.lastTimestampMs.map { "\(Waiting.text(max(0, now - $0))) ago" }
        let cells: [String?] = [
            open.partition.description, String(open.startOffset), owner?.id, String(open.producerId),
            state.lowercasedWords, transaction?.ageText(now: now), lastRecord, owner?.clientId, owner?.clientHost,
        ]
        return cells.map { $0 ?? "-" }
    }

    var abortCommand: String {
        """
        martlet txn abort --topic \(open.partition.topic.shellWord) --partition \(open.partition.partition) \
        --start-offset \(open.startOffset)
        """
    }
}
