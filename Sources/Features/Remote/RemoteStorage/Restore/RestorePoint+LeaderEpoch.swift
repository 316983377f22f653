import MartletBytes
import MartletClocks
import MartletMetadata

extension RestorePoint {
    /// The original cluster has gone on after the point, and clients may remember its later epochs.
    static let skippedEpochs: Int32 = 10_000

    /// The leader epoch for a restored partition. It is above all epochs that the partition may have had since this point.
    ///
    /// A single broker takes its epochs from the clock when it restarts, and a cluster may have shrunk to one after the point.
    /// So the result is `skippedEpochs` above the clock's epoch. It does not depend on the point, so that each restore gets a
    /// higher epoch than the one before. Otherwise consumers would not notice that the log is shorter again.
    ///
    /// The exception is a point that was made soon after a restore, while the epoch was still ahead of the clock.
    /// The result keeps that distance.
    ///
    /// - Parameter epoch: the leader epoch at this point.
    func leaderEpoch(after epoch: LeaderEpoch, now: WallTime) -> LeaderEpoch {
        let clockAtPoint = LeaderEpoch.lowest(at: WallTime(timestamp: name.time))
        let clockNow = max(LeaderEpoch.lowest(at: now), clockAtPoint)
        let aheadOfClock = max(epoch, clockAtPoint).rawValue - clockAtPoint.rawValue
        return LeaderEpoch(clockNow.rawValue &+ aheadOfClock &+ Self.skippedEpochs)
    }
}
