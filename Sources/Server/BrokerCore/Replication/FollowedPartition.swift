import MartletBugInjection
import MartletBytes
import MartletFiles
import MartletKafkaProtocol
import MartletPartitions
import MartletRuntime

/// A follower replica, as the fetcher sees it.
protocol FollowedPartition {
    /// Distinguishes this replica from an earlier or later one of the same partition.
    var identity: ObjectIdentifier { get }
    var id: TopicPartition { get }
    var topicID: UUID { get }
    var followPosition: FollowPosition { get }
    /// The position behind the records that are being stored; nil if the next fetch has to wait for them.
    var positionWhileStoring: FollowPosition? { get }
    /// The largest leader epoch not above `epoch` that has records here, and the offset at which it ended.
    func end(ofLeaderEpoch epoch: LeaderEpoch) -> (epoch: LeaderEpoch, endOffset: Int64)?
    /// Appends whole batches as the leader has them. The bytes stay valid until the end of the tick. `completion` is
    /// called once, unless this throws: with true when all that the log has is durable, with false if the batches could
    /// not be stored. It throws if the log ends before `fetchOffset`, the offset that the leader was asked for.
    func follow(
        records: UnsafeMutableRawBufferPointer, fetchOffset: Int64, completion: @escaping (Bool) -> Void
    ) throws(FollowRefusal)
    /// How long a throttle delays the follower's next fetch.
    var followerPause: Interval { get }
    /// The room that the disk has for the next fetch; nil for no limit.
    var diskRoom: DiskRoom? { get }
    func leaderAdvanced(highWatermark: Int64, logStartOffset: Int64)
    /// Truncates the log so that it ends at `offset`. `completion` is called with false if that failed.
    func truncate(to offset: Int64, completion: @escaping (Bool) -> Void)
    /// Drops all records; the log begins at `offset` then.
    func restart(at offset: Int64, completion: @escaping (Bool) -> Void)
    /// Drops all records from the disk; the log goes on where the bucket ends.
    func restartAtEndOfTier(completion: @escaping (Bool) -> Void)
}

extension FollowedPartition {
    var positionWhileStoring: FollowPosition? { nil }
    var followerPause: Interval { .zero }
    var diskRoom: DiskRoom? { nil }
    var key: TopicIDPartition { TopicIDPartition(topicID: topicID, partition: id.partition) }
}

/// A followed partition, and whether its log is being changed on behalf of a leader.
///
/// It outlives a change of the leader, so that a log is changed for one leader at a time. Otherwise:
///
/// 1. Leader A makes the follower truncate from offset 20 to 10. The disk is slow.
/// 2. B becomes leader, and its fetcher reports a log that ends at 20.
/// 3. The truncation ends. B counts on records that the follower does not have.
final class FollowedReplica {
    let partition: any FollowedPartition
    let key: TopicIDPartition
    /// The responses that are being stored, and the truncation that is under way.
    private var pendingChanges = 0
    /// The fetcher of the present leader.
    weak var fetcher: ReplicaFetcher?

    init(_ partition: any FollowedPartition) {
        self.partition = partition
        key = partition.key
    }

    /// Whether records are being stored, or the log is being truncated.
    var isChanging: Bool { pendingChanges > 0 }

    /// From where the next request fetches.
    var position: FollowPosition { (isChanging ? partition.positionWhileStoring : nil) ?? partition.followPosition }

    /// Whether the next request need not wait for the records that were just appended. At most two responses wait for the disk.
    var canFetchWhileStoring: Bool {
        pendingChanges == 1 && partition.positionWhileStoring != nil && partition.followerPause == .zero
    }

    /// Appends what the leader sent in response to a fetch from `fetchOffset`.
    func follow(_ records: UnsafeMutableRawBufferPointer, fetchOffset: Int64) throws(FollowRefusal) {
        pendingChanges += 1
        do throws(FollowRefusal) {
            try partition.follow(records: records, fetchOffset: fetchOffset) { [self] in changed($0) }
        } catch {
            pendingChanges -= 1
            throw error
        }
    }

    /// Makes the log store what it accepted in an earlier role, before the next fetch. Otherwise the fetch offset would
    /// not cover these records, which may differ from the leader's.
    func storePendingRecords() {
        guard !isChanging else { return }
        let position = partition.followPosition
        if PlantedBug.truncatedToHighWatermark.isOn, position.highWatermark < position.offset {
            truncate(to: position.highWatermark)
            return
        }
        // An append of no records completes when all that the log has is durable. If the log refuses it, the partition
        // is fetched anyway, so that its failure is reported.
        try? follow(UnsafeMutableRawBufferPointer(start: nil, count: 0), fetchOffset: position.offset)
    }

    func truncate(to offset: Int64) {
        pendingChanges += 1
        partition.truncate(to: offset) { [self] in changed($0) }
    }

    func restart(at offset: Int64) {
        pendingChanges += 1
        partition.restart(at: offset) { [self] in changed($0) }
    }

    func restartAtEndOfTier() {
        pendingChanges += 1
        partition.restartAtEndOfTier { [self] in changed($0) }
    }

    private func changed(_ hasSucceeded: Bool) {
        pendingChanges -= 1
        fetcher?.logChanged(self, hasSucceeded: hasSucceeded)
    }
}
