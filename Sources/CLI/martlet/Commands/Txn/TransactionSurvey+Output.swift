import Admin
import Bytes
import KafkaClientCore
import TextFormats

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

    func json(now: Int64) -> JSON {
        JSON(members: [
            "topic": .string(open.partition.topic), "partition": .integer(open.partition.partition),
            "startOffset": .integer(open.startOffset), "transactionalId": .nullable(owner?.id),
            "producerId": .integer(open.producerId), "producerEpoch": .integer(open.producerEpoch),
            "state": .string(state), "startTimeMs": .nullable(transaction?.startTimeMs),
            "openMs": .nullable(transaction?.age(now: now)), "lastTimestampMs": .nullable(open.lastTimestampMs),
            "client": .nullable(owner?.clientId), "host": .nullable(owner?.clientHost),
        ])
    }

    var abortCommand: String {
        """
        martlet txn abort --topic \(open.partition.topic.shellWord) --partition \(open.partition.partition) \
        --start-offset \(open.startOffset)
        """
    }

    /// The state and the start of a hanging transaction's owner are those of another transaction.
    private var transaction: TransactionDescription? { isHanging ? nil : owner }

    private var state: String { transaction?.state ?? "Hanging" }
}
