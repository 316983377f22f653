import MartletBytes
import MartletCoordination
import MartletRecords

extension DecidedBatch {
    /// The batch for the log; nil if the records are too large for one.
    func batch(at timestamp: Int64) -> Buffer? {
        var options = BatchBuilder.Options()
        switch transaction {
        case nil: break
        case .marker(let marker): return marker.batch(at: timestamp)
        case .records(let producer):
            options.producerId = producer.id
            options.producerEpoch = producer.epoch
            options.baseSequence = 0
            options.isTransactional = true
        }
        return BatchBuilder.batch(of: records, timestamp: timestamp, options)
    }
}

extension TransactionMarker {
    /// Reads the marker of a control batch; nil if it has none.
    init?(_ batch: RecordBatchView) {
        guard let marker = EndTransactionMarker(controlBatch: batch) else { return nil }
        self.init(
            producer: batch.header.producer, isCommit: marker.outcome == .commit,
            coordinatorEpoch: marker.coordinatorEpoch)
    }

    package func batch(at timestamp: Int64) -> Buffer {
        EndTransactionMarker(isCommit ? .commit : .abort, coordinatorEpoch: coordinatorEpoch)
            .batch(producerId: producer.id, producerEpoch: producer.epoch, timestamp: timestamp)
    }
}

extension RecordBatchHeader {
    package var producer: ProducerIDAndEpoch { ProducerIDAndEpoch(id: producerId, epoch: producerEpoch) }
}
