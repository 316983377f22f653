import MartletBytes
import MartletMetadata

/// The new beginning of a log that etcd has lost, for the online and the offline recovery.
///
/// A broker that is down may have known more than is recovered. So the new log skips many offsets, which are the epochs of brokers
/// too, epochs of each partition, and producer ids: none of them is given out again.
struct LogReplacement: Sendable {
    static let skipped = (offsets: Int64(100_000_000), epochs: Int32(10_000), producerIDs: Int64(1_000_000_000))

    let clusterID: String
    /// The metadata, before anything is skipped.
    var records: [MetadataRecord]
    /// The value of the key `former-logs` after the recovery.
    private(set) var formerLogs: FormerLogs
    /// The highest offset and generation that are known to have been used.
    private var used: MetadataPosition
    private var nextProducerID: Int64
    /// Skipped as well. The same archives may be recovered twice, and a fixed number would then give the same results.
    var elapsedNumbers = ElapsedNumbers.zero

    init(_ source: MetadataCopy) {
        clusterID = source.clusterID
        records = source.image.snapshotRecords()
        formerLogs = source.formerLogs.adding(source.newest)
        used = source.newest.position
        nextProducerID = source.image.nextProducerId
    }

    /// Makes the new log begin behind an entry that is not recovered, and lets brokers follow it that have applied the entry.
    mutating func giveUp(_ entry: AppliedEntry, _ image: ClusterImage?) {
        used.offset = max(used.offset, entry.position.offset)
        used.controllerEpoch = max(used.controllerEpoch, entry.position.controllerEpoch)
        nextProducerID = max(nextProducerID, image?.nextProducerId ?? 0)
        var behind = entry
        behind.position.offset = min(entry.endOffset, .max - 1)
        if formerLogs.end(ofGeneration: entry.position.controllerEpoch)?.endOffset ?? 0 < behind.endOffset {
            formerLogs = formerLogs.adding(behind)
        }
    }

    /// The position of the snapshot.
    var position: MetadataPosition {
        MetadataPosition(
            offset: used.offset &+ LogReplacement.skipped.offsets, controllerEpoch: used.controllerEpoch &+ 1)
    }

    /// The records of the snapshot.
    var snapshotRecords: [MetadataRecord] {
        let raised = records.compactMap { record -> MetadataRecord? in
            if case .producerIds = record { return nil }
            // A lost change may have moved a replica back, and made it the only one.
            if case .removal = record { return nil }
            guard case .partition(var partition) = record else { return record }
            let leaderEpoch = elapsedNumbers.advance(leaderEpoch: partition.state.leaderEpoch)
            partition.state.leaderEpoch = LeaderEpoch(leaderEpoch.rawValue &+ LogReplacement.skipped.epochs)
            partition.state.partitionEpoch &+= LogReplacement.skipped.epochs
            return .partition(partition)
        }
        let nextID = elapsedNumbers.advance(producerID: nextProducerID) &+ LogReplacement.skipped.producerIDs
        return raised + [.producerIds(ProducerIdsRecord(brokerId: .none, brokerEpoch: .unknown, nextId: nextID))]
    }
}
