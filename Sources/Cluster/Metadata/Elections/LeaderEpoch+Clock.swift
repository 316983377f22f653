import MartletBytes
import MartletClocks

extension LeaderEpoch {
    /// The beginning of 2026.
    private static let clockOriginMs: Int64 = 1_767_225_600_000
    private static let clockStepMs: Int64 = 500
    /// The clock reaches this in 2057. It leaves 147 million epochs for elections.
    static let highestFromClock: Int64 = 2_000_000_000

    /// The lowest epoch for a single broker that starts at this time; 0 if the time is before 2026 or after 2057.
    ///
    /// Such a broker has its metadata beside its logs, so only the clock tells it which epochs it may have used:
    ///
    /// 1. The directory is archived in epoch 0. In epoch 1 a consumer reads up to offset 60.
    /// 2. The archive is restored, and the log ends at 10. If the broker only counted, it would use epoch 1 again.
    /// 3. The log grows past 60. The consumer's epoch and offset fit it, so the consumer skips 50 records.
    public static func lowest(at time: WallTime) -> LeaderEpoch {
        let steps = time.ageMs(of: clockOriginMs) / clockStepMs
        return steps <= highestFromClock ? LeaderEpoch(Int32(steps)) : 0
    }

    /// How long a single broker still has to wait before it calls `lowest(at:)`: at most 500 ms, or nil if it may go on.
    ///
    /// The clock gives the same epoch for 500 ms. An earlier run may have used that epoch just before the directory was restored.
    ///
    /// - Parameter lockedAt: a time at which this run held the locks of the log directories. Every earlier run had ended by then.
    public static func timeUntilUnused(lockedAt: WallTime, now: WallTime) -> Interval? {
        let epoch = lowest(at: now)
        guard epoch > 0, epoch == lowest(at: lockedAt) else { return nil }
        return .milliseconds(clockStepMs - now.ageMs(of: clockOriginMs) % clockStepMs)
    }
}
