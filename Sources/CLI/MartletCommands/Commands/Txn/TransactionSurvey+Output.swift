import MartletAdminCore
import MartletBytes
import MartletClocks
import MartletPlainText

extension TransactionSurvey.Row {
    static let headings = [
        "partition", "start offset", "transactional id", "producer", "state", "open for", "last record", "client",
        "host",
    ]

    func cells(now: WallTime) -> [String] {
        let lastRecord = open.lastTimestampMs.map { "\(Waiting.text(now.ageMs(of: $0))) ago" }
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
