import MartletBugInjection
import MartletBytes
import MartletConfiguration
import MartletLogStorage
import MartletRecords
import MartletReplication

extension HostedPartition {
    var missedDeletions: MissedDeletions { MissedDeletions(hosted: self) }
}

/// Keeps a follower of a compacted topic from continuing an old log with records that the leader has compacted. Otherwise:
///
/// 1. All replicas have a value at offset 5 and its tombstone at offset 50. Compaction removes both.
/// 2. A follower's disk is set back to when its log ended at offset 20.
/// 3. It fetches from offset 20 on, gets no tombstone, and has the value for ever.
///
/// The same goes for the marker of an aborted transaction. So `PartitionRepair` first replaces the old records by the leader's
/// version of them. Once is enough for each leader, which keeps its tombstones while a replica is out of sync.
struct MissedDeletions {
    enum State: Equatable {
        case unknown
        /// The leader of this epoch has compacted records that the log has yet to fetch.
        case suspected(LeaderEpoch)
        /// The leader of this epoch still has every deletion that the log lacks.
        case ruledOut(LeaderEpoch)
    }

    let hosted: HostedPartition

    private var log: Log { hosted.log }
    private var leaderEpoch: LeaderEpoch { hosted.replica.leaderEpoch }

    var areSuspected: Bool { hosted.status.missedDeletions == .suspected(leaderEpoch) }

    private var arePossible: Bool {
        guard !hosted.status.hasBeenInSync, case .follower = hosted.replica.role else { return false }
        guard log.configuration.cleanupPolicy.contains(.compact), log.tier == nil else { return false }
        return hosted.status.missedDeletions != .ruledOut(leaderEpoch)
    }

    /// Checks the leader's batches before they are appended.
    ///
    /// - Throws: if a repair has to come first. It is started.
    func check(_ records: UnsafeRawBufferPointer, fetchOffset: Int64) throws(FollowRefusal) {
        guard arePossible, !PlantedBug.returningReplicaKeepsLog.isOn else { return }
        guard log.logEndOffset > log.localStartOffset else { return ruleOut(in: leaderEpoch) }
        guard Self.lacksOffsets(records, from: fetchOffset) else { return }
        hosted.status.missedDeletions = .suspected(leaderEpoch)
        hosted.resources.host.foundDamage(hosted)
        throw .missedDeletions
    }

    /// No leader compacts records that are not committed, so gaps there come from a mirror or a restore. A repair could not
    /// fetch these records either, and the leader may need this follower to commit them.
    func leaderReported(highWatermark: Int64) {
        if areSuspected, highWatermark <= log.logEndOffset { ruleOut(in: leaderEpoch) }
    }

    func ruleOut(in epoch: LeaderEpoch) { hosted.status.missedDeletions = .ruledOut(epoch) }

    private static func lacksOffsets(_ records: UnsafeRawBufferPointer, from fetchOffset: Int64) -> Bool {
        var batches = RecordBatches(records)
        var nextOffset = fetchOffset
        while let header = (try? batches.next())?.header {
            if header.baseOffset > nextOffset || header.hasGaps { return true }
            nextOffset = header.nextOffset
        }
        return false
    }
}
