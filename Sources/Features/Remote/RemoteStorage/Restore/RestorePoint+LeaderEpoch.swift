import MartletBytes
import MartletClocks
import MartletMetadata

extension RestorePoint {
    /// The original cluster has gone on after the point, and clients may remember its later epochs.
    static let skippedEpochs: Int32 = 10_000

    /// The leader epoch for a restored partition. It is above all epochs that the partition may have had since this point.
    ///
    /// A single broker takes its epochs from the clock when it restarts, and a cluster may have shrunk to one after the point.
    /// So the result is at least `skippedEpochs` above the clock's present epoch. A second restore of the same point thus gets a
    /// higher epoch than the first. Otherwise consumers would not notice that the log is shorter again.
    ///
    /// A point that was made soon after a restore has an epoch that was ahead of the clock. That distance is added.
    ///
    /// - Parameter epoch: the leader epoch at this point.
    func leaderEpoch(after epoch: LeaderEpoch, now: WallTime) -> LeaderEpoch {
        let clockAtPoint = LeaderEpoch.lowest(at: WallTime(timestamp: name.time))
        let clockNow = max(LeaderEpoch.lowest(at: now), clockAtPoint)
        let aheadOfClock = max(epoch, clockAtPoint).rawValue - clockAtPoint.rawValue
        return LeaderEpoch(clockNow.rawValue &+ aheadOfClock &+ Self.skippedEpochs)
    }
}
