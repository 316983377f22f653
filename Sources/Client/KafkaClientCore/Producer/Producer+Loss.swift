/// How a producer that stops at a lost record handles the loss.
///
/// The output ends at the earliest lost record. Records accepted before it are still written; when one of them is lost too,
/// the output ends there. Records behind it are not sent any more. Those that are on their way to the partition of the lost
/// record are out of sequence, so that the broker refuses them; a producer without sequences sends one batch at a time.
extension Producer {
    static let abandoned = ClientError(.abandoned, "an earlier record could not be written")

    func noteLoss(of ordinal: Int) {
        guard configuration.stopsAtFirstLoss || packing.isTransactional, ordinal < firstLoss ?? .max else { return }
        firstLoss = ordinal
        scheduleDrain()
    }

    /// Reports the records after the first lost one, except those in flight.
    func abandonRecordsAfterLoss() {
        guard let firstLoss else { return }
        for (topic, entries) in unrouted {
            let kept = entries.prefix { $0.ordinal <= firstLoss }
            unrouted[topic] = kept.isEmpty ? nil : Array(kept)
            for entry in entries.dropFirst(kept.count) { report(entry, Producer.abandoned) }
        }
        for partition in partitions.keys {
            partitions[partition]?.seal()
            let batches = partitions[partition]?.queue.takeRecords(after: firstLoss, packing) ?? []
            for batch in batches { report(batch, partition, .failure(Producer.abandoned)) }
        }
    }
}
