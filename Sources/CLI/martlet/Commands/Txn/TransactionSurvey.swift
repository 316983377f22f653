import Admin
import Bytes
import KafkaClientCore

/// The transactions that are open in some partitions, compared with what coordinators know of their producers.
struct TransactionSurvey {
    struct Row {
        let open: OpenTransaction
        /// The transactional id that has the producer id, whatever it is doing now.
        var owner: TransactionDescription?
        /// Whether no coordinator was seen to owe the partition a marker for this producer.
        var isHanging = true
    }

    /// Ordered by partition and start offset.
    private(set) var rows: [Row]
    /// Why partitions are missing.
    private(set) var problems: [ClientError]

    init(_ found: OpenTransactions) {
        rows = found.transactions.map { Row(open: $0) }
        problems = found.problems
    }

    var hanging: [Row] { rows.filter(\.isHanging) }

    mutating func coordinatorsAnswered(_ transactions: [TransactionDescription]) {
        let owners = Dictionary(transactions.map { ($0.producerId, $0) }) { first, _ in first }
        for (index, row) in rows.enumerated() where row.isHanging {
            let owner = owners[row.open.producerId]
            rows[index].owner = owner
            rows[index].isHanging = owner?.partitions.contains(row.open.partition) != true
        }
    }

    /// Drops what only seemed to hang, because it ended before its coordinator was asked.
    mutating func leadersAnsweredAgain(_ found: OpenTransactions) {
        let starts = Dictionary(grouping: found.transactions, by: \.partition).mapValues { Set($0.map(\.startOffset)) }
        rows.removeAll { $0.isHanging && starts[$0.open.partition]?.contains($0.open.startOffset) != true }
        problems += found.problems
    }
}
