import MartletBytes
import MartletClocks
import MartletMetadata

extension RestorePoint {
    /// The original cluster has gone on after the point, and clients may remember its later epochs.
    static let skippedEpochs: Int32 = 10_000
    /// It leaves room for many restores below the highest epoch.
    private static let mostEpochsForAge: Int64 = 50_000_000

    /// The leader epoch for a restored partition. It is above all epochs that the partition may have had since this point.
    ///
    /// A single broker takes its epochs from the clock when it restarts, and a cluster may have shrunk to one after the point.
    /// So the result is at least the clock's epoch.
    ///
    /// A second restore of this point must not repeat the epochs of the first, or consumers would not notice that the log
    /// is shorter again. The clock alone does not ensure that, because `skippedEpochs` can put the result ahead of it.
    /// So the result also rises by ten for each second of the point's age.
    ///
    /// - Parameter epoch: the leader epoch at this point.
    func leaderEpoch(after epoch: LeaderEpoch, now: WallTime) -> LeaderEpoch {
        let ageMs = max(now.ageMs(of: name.time), 0)
        let epochsForAge = Int32(min(ageMs / 100, Self.mostEpochsForAge))
        let raised = LeaderEpoch(epoch.rawValue &+ Self.skippedEpochs &+ epochsForAge)
        return max(raised, .lowest(at: now))
    }
}
