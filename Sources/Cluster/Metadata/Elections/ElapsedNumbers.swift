import MartletBytes
import MartletClocks

/// How many leader epochs and producer ids may have been used since a state of the metadata was stored.
///
/// That state may come from an archive, and any number of runs may have begun with it. They leave no trace in it. So each run
/// skips in proportion to the time since the state was stored, which takes it beyond all earlier runs.
public struct ElapsedNumbers: Sendable {
    /// Nothing is skipped.
    public static let zero = ElapsedNumbers(since: .distantPast, now: .distantPast)

    /// More than a cluster gives out on average.
    private static let producerIDsPerMillisecond: Int64 = 10

    private let leaderEpochs: Int64
    private let producerIDs: Int64

    /// A time for which the clock has no leader epoch is unknown or wrong. Nothing is skipped then.
    public init(since storedAt: WallTime, now: WallTime) {
        let first = LeaderEpoch.lowest(at: storedAt)
        let last = LeaderEpoch.lowest(at: now)
        let isKnown = first > 0 && last >= first
        leaderEpochs = isKnown ? Int64(last.rawValue - first.rawValue) : 0
        producerIDs = isKnown ? now.ageMs(of: storedAt.timestamp) * Self.producerIDsPerMillisecond : 0
    }

    /// Leaves an epoch as it is if the result would take the room of elections.
    public func advance(leaderEpoch: LeaderEpoch) -> LeaderEpoch {
        let advanced = Int64(leaderEpoch.rawValue) + leaderEpochs
        return advanced <= LeaderEpoch.highestFromClock ? LeaderEpoch(Int32(advanced)) : leaderEpoch
    }

    public func advance(producerID: Int64) -> Int64 {
        let (advanced, overflow) = producerID.addingReportingOverflow(producerIDs)
        return overflow ? producerID : advanced
    }
}

extension ClusterImage {
    /// The highest leader epoch of any partition; 0 without partitions.
    public var highestLeaderEpoch: LeaderEpoch {
        topics.all.flatMap(\.partitions).map(\.leaderEpoch).max() ?? 0
    }
}
