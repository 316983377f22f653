import MartletAdminCore
import MartletBytes
import MartletRuntime

/// What `martlet group describe` has to show for a partition while the clients rest.
///
/// A count has a range if an acknowledgement got no response, or if the group may not have passed a transaction's marker.
struct ExpectedReport {
    /// The lag and the scheduled jobs together.
    let unfinished: ClosedRange<Int>
    let scheduled: ClosedRange<Int>
    let deleted: ClosedRange<Int>
    /// The jobs that can be the oldest of the lag; nil if the model cannot tell.
    let oldest: [ModelJob]?
    /// The deleted jobs that the group may have given up for their times. Their letters wait for a worker. Until then,
    /// they count as unfinished instead of as deleted.
    private let deletedBeforeLetter: [ModelJob]

    init(of partition: ModelPartition, in model: QueueModel, at now: WallTime) {
        func dueTimes(of job: ModelJob) -> [WallTime] {
            model.decidingSettings(of: job, during: now...now).map { $0.dueTime(of: job.record) }
        }
        let possible = partition.jobs.filter { $0.deletedAt == nil && !$0.isSurelyFinished }
        let certain = possible.filter { !$0.mayBeFinished }
        let gapCount = partition.unreachedGapCount(below: partition.logEnd)
        unfinished = certain.count...possible.count + gapCount

        let early = possible.filter { job in dueTimes(of: job).contains { $0 > now } }
        let possiblyScheduled = possible.filter { job in early.contains { $0 === job || job.follows($0) } }
        let surelyScheduledCount = certain.count { job in
            let isReached = job.record.offset < partition.pass.reachedEnd
            return job.record.key == nil && isReached && dueTimes(of: job).allSatisfy { $0 > now }
        }
        scheduled = surelyScheduledCount...possiblyScheduled.count

        deleted = Self.deletedCounts(in: partition)
        deletedBeforeLetter = partition.jobs.filter { job in
            guard job.deletedAt != nil, !job.isSurelyFinished else { return false }
            return model.decidingSettings(of: job, during: now...now).contains { $0.refusesTime(of: job.record) }
        }

        let firstLagging = certain.first { job in !possiblyScheduled.contains { $0 === job } }
        if let firstLagging, partition.unreachedGapCount(below: firstLagging.record.offset) == 0 {
            oldest = possible.filter { $0.record.offset <= firstLagging.record.offset }
        } else {
            oldest = nil
        }
    }

    private static func deletedCounts(in partition: ModelPartition) -> ClosedRange<Int> {
        var least = 0
        var most = partition.pass.deletedGapCount
        for job in partition.jobs {
            guard let deletedAt = job.deletedAt else { continue }
            let since = max(deletedAt, partition.pass.reset.upperBound + .milliseconds(1))
            let hasLaterLetter = job.letterTimes.contains { $0 >= since }
            if !job.mayBeFinished { least += 1 }
            if hasLaterLetter || !job.isSurelyFinished(during: since...WallTime.distantFuture) { most += 1 }
        }
        return least...most
    }

    /// - Throws: `NotYet` for a difference, since a leader may still be reading its log.
    func compare(with row: GroupReport.Row, at now: WallTime) throws {
        guard let lag = row.lag, let share = row.share, let details = share.details else {
            throw NotYet("\(row.partition) has no lag")
        }
        let scheduledCount = details.deferral?.scheduled ?? 0
        let unfinishedCount = lag + scheduledCount
        let pendingCount = min(Int(details.dying), deletedBeforeLetter.count { $0.record.offset >= share.start })
        let total = (unfinished.lowerBound + deleted.lowerBound)...(unfinished.upperBound + deleted.upperBound)
        let comparisons = [
            ("unfinished", unfinishedCount, unfinished.lowerBound...(unfinished.upperBound + pendingCount)),
            ("scheduled", scheduledCount, scheduled),
            ("deleted", details.deleted, (deleted.lowerBound - pendingCount)...deleted.upperBound),
            ("unfinished or deleted", unfinishedCount + details.deleted, total),
        ]
        for (kind, count, expected) in comparisons where !expected.contains(Int(count)) {
            throw NotYet("\(row.partition) has \(count) \(kind) jobs instead of \(expected): \(row)")
        }
        // The log no longer has the time of a deleted job.
        guard pendingCount == 0 else { return }
        let ageMs = row.lagMilliseconds(now: now)
        if let oldest, !oldest.contains(where: { now.ageMs(of: $0.record.timestamp.timestamp) == ageMs }) {
            throw NotYet("the oldest job is none of \(oldest): \(row)")
        }
    }
}

extension ModelJob {
    /// Whether it comes after another job of its partition, and has the same key.
    fileprivate func follows(_ other: ModelJob) -> Bool {
        record.key != nil && record.key == other.record.key && record.offset > other.record.offset
    }
}
