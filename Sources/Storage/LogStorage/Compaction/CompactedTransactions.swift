import MartletRecords

/// The transactions of a log, as one compaction reads it from its beginning.
struct CompactedTransactions {
    /// Aborted transactions by producer, the oldest first. Those of one producer do not overlap.
    private let aborted: [Int64: [AbortedTransaction]]
    private let abortedByMarker: [Int64: AbortedTransaction]
    /// The markers of aborted transactions that still have batches in the log.
    private var met: Set<Int64> = []
    /// Producers with batches of a transaction whose marker has not been read yet. Their transactions are committed.
    private var committing: Set<Int64> = []

    /// - Parameter transactions: all aborted transactions that may still have records in the log.
    init(_ transactions: [AbortedTransaction]) {
        aborted = Dictionary(grouping: transactions, by: \.producerID).mapValues {
            $0.sorted { $0.firstOffset < $1.firstOffset }
        }
        abortedByMarker = Dictionary(transactions.map { ($0.lastOffset, $0) }, uniquingKeysWith: { first, _ in first })
    }

    /// Whether this batch belongs to an aborted transaction. It must not be a control batch.
    func isAborted(_ header: RecordBatchHeader) -> Bool { transaction(of: header) != nil }

    private func transaction(of header: RecordBatchHeader) -> AbortedTransaction? {
        guard header.attributes.isTransactional, let transactions = aborted[header.producerId] else { return nil }
        var low = 0
        var high = transactions.count
        while low < high {
            let middle = (low + high) / 2
            if transactions[middle].firstOffset <= header.baseOffset { low = middle + 1 } else { high = middle }
        }
        guard low > 0, header.lastOffset < transactions[low - 1].lastOffset else { return nil }
        return transactions[low - 1]
    }

    /// Notes a batch with data, so that the marker of its transaction is kept even if all of its records are dropped.
    mutating func observe(_ header: RecordBatchHeader) {
        guard header.attributes.isTransactional else { return }
        if let transaction = transaction(of: header) {
            met.insert(transaction.lastOffset)
        } else {
            committing.insert(header.producerId)
        }
    }

    /// Notes a marker. Returns whether it may be dropped, since no batch of its transaction is left, and the entry that
    /// the transaction index has to keep for it.
    mutating func end(
        _ header: RecordBatchHeader, _ marker: EndTransactionMarker
    ) -> (isSpent: Bool, kept: AbortedTransaction?) {
        switch marker.outcome {
        case .commit: return (committing.remove(header.producerId) == nil, nil)
        case .abort:
            guard let transaction = abortedByMarker[header.lastOffset], met.contains(header.lastOffset) else {
                return (true, nil)
            }
            return (false, transaction)
        }
    }
}
