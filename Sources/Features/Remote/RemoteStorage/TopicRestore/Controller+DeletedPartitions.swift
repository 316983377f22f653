import MartletBytes
import MartletCollections
import MartletController
import MartletMetadata

/// The end of a leader's log at the moment when it learnt of its topic's deletion.
public struct FinalLogEnd: Sendable {
    let name: TopicPartition
    let partition: LedPartition
    let offset: Int64

    public init(name: TopicPartition, partition: LedPartition, offset: Int64) {
        self.name = name
        self.partition = partition
        self.offset = offset
    }
}

extension Controller {
    /// Stores the ends that come from the last leaders. A former leader may not know that another one has taken more records.
    public func noteFinalEnds(_ ends: [FinalLogEnd]) -> ControllerResult<Void> {
        var records: [MetadataRecord] = []
        for end in ends {
            guard var deleted = image.remote.deletedPartitions[end.name], deleted.topicID == end.partition.key.topicID,
                deleted.leaderEpoch == end.partition.leaderEpoch
            else { continue }
            deleted.reportedEndOffset = end.offset
            records.append(.remote(.deletedPartition(deleted)))
        }
        return ControllerResult(records: records, reply: ())
    }

    /// Forgets the deleted partitions that no point from the round `floor` on has.
    func deletionExpiryRecords(floor: Int64) -> [MetadataRecord] {
        let isDue = image.remote.deletedPartitions.contains { $0.value.round < floor }
        return isDue ? [.remote(.deletionExpiry(floor: floor))] : []
    }
}
