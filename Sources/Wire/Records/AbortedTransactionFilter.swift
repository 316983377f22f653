import MartletBytes

/// Decides which batches a reader of committed records has to drop.
package struct AbortedTransactionFilter: Sendable {
    /// By first offset, the latest first.
    private var upcoming: [(producerId: Int64, firstOffset: Int64)]
    private var abortedProducers: Set<Int64> = []

    package init(_ aborted: [(producerId: Int64, firstOffset: Int64)]) {
        upcoming = aborted.sorted { $0.firstOffset > $1.firstOffset }
    }

    /// Whether the records of this batch belong to an aborted transaction. Batches have to come in order, control batches
    /// too.
    package mutating func drops(_ batch: RecordBatchView) -> Bool {
        while let next = upcoming.last, next.firstOffset <= batch.header.lastOffset {
            abortedProducers.insert(next.producerId)
            upcoming.removeLast()
        }
        guard batch.header.attributes.isTransactional, abortedProducers.contains(batch.header.producerId) else {
            return false
        }
        if batch.header.attributes.isControl {
            if isAbortMarker(batch) { abortedProducers.remove(batch.header.producerId) }
            return false
        }
        return true
    }

    private func isAbortMarker(_ batch: RecordBatchView) -> Bool {
        var records = RecordIterator(uncompressed: batch)
        do throws(DecodeError) {
            guard let record = try records.next() else { return false }
            return try ControlRecordType(key: record.key) == .abort
        } catch {
            return false
        }
    }
}
