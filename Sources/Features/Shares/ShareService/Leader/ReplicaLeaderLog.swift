import MartletBytes
import MartletLogStorage
import MartletPartitions
import MartletReplication
import MartletShareDelivery

/// The log of a partition that this shard leads, as `ShareDelivery` sees it.
struct ReplicaLeaderLog: LeaderLog {
    private let replica: Partition

    init(_ hosted: HostedPartition) { replica = hosted.replica }

    var leaderEpoch: LeaderEpoch { replica.leaderEpoch }
    var offsets: Range<Int64> { replica.log.logStartOffset..<replica.log.logEndOffset }
    var highWatermark: Int64 { replica.highWatermark }

    func epoch(at offset: Int64) -> LeaderEpoch? { replica.log.leaderEpoch(at: offset) }

    func end(of epoch: LeaderEpoch) -> (epoch: LeaderEpoch, endOffset: Int64)? {
        replica.log.offset(forLeaderEpoch: epoch)
    }
}
