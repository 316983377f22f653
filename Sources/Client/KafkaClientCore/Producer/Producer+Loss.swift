/// How a producer that stops at a lost record handles the loss.
///
/// The output ends at the earliest lost record. Records accepted before it are still written; when one of them is lost
/// too, the output ends there. Records behind it are not sent any more. Those that are on their way to the partition of
/// the lost record are out of sequence, so that the broker refuses them; a producer without sequences sends one batch
/// at a time.
extension Producer {
    static let abandoned = ClientError(.abandoned, "an earlier record could not be written")

    /// The ordinal at which the output ends; nil unless the producer is stopped.
    var stopOrdinal: Int? { if case .stopped(let ordinal) = state { ordinal } else { nil } }

    /// Stops at a lost record, if this producer does so and has lost no earlier one.
    func stopSending(after ordinal: Int) {
        guard configuration.stopsAtFirstLoss || packing.isTransactional, !isClosed else { return }
        if let stopOrdinal, stopOrdinal <= ordinal { return }
        state = .stopped(stopOrdinal: ordinal)
        scheduleDrain()
    }

    /// Sends nothing more of the transaction, as if a record before all others were lost.
    func abandonAllRecords() { stopSending(after: -1) }

    /// Reports the records after the first lost one, except those in flight.
    func abandonRecordsAfterLoss() {
        guard let stopOrdinal else { return }
        for (topic, entries) in unrouted {
            let kept = entries.prefix { $0.ordinal <= stopOrdinal }
            unrouted[topic] = kept.isEmpty ? nil : Array(kept)
            for entry in entries.dropFirst(kept.count) { report(entry, error: Producer.abandoned) }
        }
        for partition in partitions.keys {
            partitions[partition]?.seal()
            let batches = partitions[partition]?.queue.takeRecords(after: stopOrdinal, packing) ?? []
            for batch in batches { report(batch, of: partition, result: .failure(Producer.abandoned)) }
        }
    }
}
