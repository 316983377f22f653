import MartletBytes
import MartletRuntime

/// The jobs of one partition, and how far the group is known to have read it.
final class ModelPartition {
    /// The group's way through the log, from one reset to the next.
    struct Pass {
        let reset: TimeWindow
        let startOffset: Int64
        /// At each of these times, the stored state had reached all offsets below `end`. Both rise.
        var progress: [(time: WallTime, end: Int64)] = []
        /// How many offsets without a job were deleted that the group may not have reached.
        var deletedGapCount = 0

        var reachedEnd: Int64 { progress.last?.end ?? startOffset }
    }

    /// In the order of their offsets, with the deleted ones.
    private(set) var jobs: [ModelJob] = []
    private var jobsByKey: [String: [ModelJob]] = [:]
    private var earlierPasses: [Pass] = []
    private(set) var pass = Pass(reset: WallTime.distantPast...WallTime.distantPast, startOffset: 0)
    private(set) var logStart: Int64 = 0
    /// The model has all jobs below this offset.
    var logEnd: Int64 = 0

    func add(_ job: ModelJob) {
        jobs.append(job)
        if let key = job.record.key { jobsByKey[key, default: []].append(job) }
    }

    /// Includes the job itself, unless it has no key.
    func jobs(withKeyOf job: ModelJob) -> [ModelJob] { job.record.key.flatMap { jobsByKey[$0] } ?? [] }

    /// The last pass that had surely begun before this time.
    func pass(before time: WallTime) -> Pass {
        pass.reset.upperBound < time ? pass : earlierPasses.last { $0.reset.upperBound < time } ?? pass
    }

    /// Counts the markers and aborted records below an offset that are in the log, and that the group may not have reached.
    func unreachedGapCount(below end: Int64) -> Int { gapCount(from: max(pass.reachedEnd, logStart), below: end) }

    private func gapCount(from start: Int64, below end: Int64) -> Int {
        guard start < end else { return 0 }
        return Int(end - start) - jobs.count { (start..<end).contains($0.record.offset) }
    }

    func noteProgress(to end: Int64, during window: TimeWindow) {
        guard window.lowerBound > pass.reset.upperBound, end > pass.reachedEnd else { return }
        pass.progress.append((window.upperBound, end))
    }

    func reset(to offset: Int64, during window: TimeWindow) {
        let previousStart = pass.startOffset
        earlierPasses.append(pass)
        pass = Pass(reset: window, startOffset: offset, deletedGapCount: gapCount(from: offset, below: logStart))
        for job in jobs {
            if job.record.offset >= offset {
                job.recalls.append(ModelJob.Recall(cause: .reset, window: window, isCertain: true))
            } else if !job.isSurelyFinished || job.record.offset >= previousStart {
                job.end(by: .reset, during: window, isCertain: true)
            }
        }
    }

    /// The start goes back if the queue moves to a mirror that has kept deleted jobs.
    func moveLogStart(to offset: Int64, at time: WallTime) {
        pass.deletedGapCount += unreachedGapCount(below: offset)
        logStart = offset
        for job in jobs { job.deletedAt = job.record.offset < offset ? job.deletedAt ?? time : nil }
    }
}
