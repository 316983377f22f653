import MartletBytes
import MartletLogStorage
import MartletLogging
import MartletMetadata
import MartletReplication
import MartletRuntime

extension HostedPartition {
    public var election: PartitionElection { PartitionElection(hosted: self) }
}

/// A replica's part in an election that compares logs.
public struct PartitionElection {
    let hosted: HostedPartition

    /// Whether the replica has been in sync under a leader since its log was opened. Its disk cannot have been set
    /// back since. A follower that has truncated committed records counts only once it has rejoined.
    public var hasBeenInSync: Bool { hosted.status.hasBeenInSync }

    /// Whether an election has found that this replica may have acknowledged records which the leader lacks.
    var isDoubted: Bool {
        hosted.resources.image.topics[hosted.key]?.doubtedReplicas.contains(hosted.replica.node) ?? false
    }

    /// Brings the log of an elected leader in line with the result. If that sets `isDroppingDamagedEnd`, the role is assigned
    /// again later.
    func prepareToLead(after result: ElectionResult) {
        guard !hosted.status.isDroppingDamagedEnd else { return }
        if result.startOffset > hosted.log.logStartOffset {
            // Only committed records are ever deleted.
            hosted.follower.leaderAdvanced(highWatermark: result.startOffset, logStartOffset: 0)
            hosted.retention.raiseStart(to: result.startOffset) { _ in }
        }
        let damaged = hosted.log.damagedEnd
        if !damaged.isEmpty, damaged.lowerBound >= hosted.replica.highWatermark { drop(damaged) }
    }

    /// A replica that had the first of these offsets would have won. So followers could never fetch past them, and nothing more
    /// would be committed. Offsets that are known to be committed stay, as a damaged range.
    private func drop(_ damaged: Range<Int64>) {
        let resources = hosted.resources
        resources.log.error(
            "the elected leader truncates damaged records at its end, which no running replica has or knows to be committed",
            metadata: [
                "partition": "\(hosted.id)", "first": .init(damaged.lowerBound), "end": .init(damaged.upperBound),
            ])
        hosted.status.isDroppingDamagedEnd = true
        // A truncation belongs to one leader epoch, and the replica is about to get the new one.
        resources.loop.perform {
            let truncation = PartitionTruncation(hosted, .end(damaged.lowerBound), resources, removedRecords: .kept) {
                isTruncated in
                guard isTruncated else { return }
                hosted.status.isDroppingDamagedEnd = false
                resources.host.assignRole(hosted)
            }
            truncation.begin()
        }
    }
}
