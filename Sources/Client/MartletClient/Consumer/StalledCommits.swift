import MartletNetworking

/// Finds the partitions whose committed offset is held back by a record that the application has not marked.
///
/// Such a consumer loses nothing, but the group reads everything behind that record again, and nothing else would say why.
struct StalledCommits {
    private struct Stall {
        let offset: Int64
        let since: MonotonicTime
        var isReported = false
    }

    private static let patience = Interval.seconds(60)

    private var stalls: [CorePartition: Stall] = [:]

    /// Returns each stall once, when it has lasted for a minute.
    mutating func update(with partitions: [PartitionProgress], now: MonotonicTime) -> [PartitionProgress] {
        let earlier = exchange(&stalls, with: [:])
        var found: [PartitionProgress] = []
        for progress in partitions where progress.hasUnprocessedRecords {
            var stall = Stall(offset: progress.offsetToCommit, since: now)
            if let known = earlier[progress.partition], known.offset == stall.offset { stall = known }
            if !stall.isReported, now - stall.since >= Self.patience {
                stall.isReported = true
                found.append(progress)
            }
            stalls[progress.partition] = stall
        }
        return found
    }
}
