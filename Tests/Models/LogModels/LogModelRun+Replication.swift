import MartletBytes
import MartletFiles
import MartletLogStorage
import MartletModelSupport
import MartletRecords
import MartletSimulatedDisk

/// What happens to the log of a follower.
extension LogModelRun {
    /// Appends a batch as a leader has it, sometimes behind a gap that compaction has made there.
    mutating func replicate(_ batch: Batch, _ log: Log) throws -> StagedBytes {
        let gap = generator.chance(0.3) ? Int64.random(in: 1...50, using: &generator) : 0
        let offset = log.logEndOffset + gap
        var bytes = batch.bytes
        try bytes.withUnsafeMutableBytes {
            try MutableRecordBatchView($0).assign(baseOffset: offset, partitionLeaderEpoch: life)
        }
        let buffer = StagedBytes(bytes)
        let outcome = log.append(buffer.pointer, leaderEpoch: LeaderEpoch(life), now: now, origin: .replication)
        guard case .appended(let placed) = outcome, placed.baseOffset == offset else {
            throw ModelFailure("a replicated batch at \(offset): \(outcome)")
        }
        model.append(batch, bytes: bytes, leaderEpoch: LeaderEpoch(life), at: offset)
        note("replicate \(placed.baseOffset)...\(placed.lastOffset) \(bytes.count) bytes")
        return buffer
    }

    /// Cuts the log anywhere, or has it begin anew.
    mutating func truncate(_ life: inout LogLife) throws {
        try perform(life.pendingSync.take(), &life)
        let log = life.log
        if generator.chance(0.2) {
            let offset = Int64.random(in: 0...log.logEndOffset + 100, using: &generator)
            return try restart(at: offset, life)
        }
        let offset = Int64.random(in: log.logStartOffset...log.logEndOffset, using: &generator)
        guard offset < log.logEndOffset else { return }
        var response = log.cut(before: offset)
        while case .needsDisk(let job) = response { response = log.finish(job.run()) }
        if case .failed(let error) = response { throw error }
        guard case .ready(let cut) = response else { return }
        note("truncate to \(offset): \(cut.end)")
        guard cut.end <= offset else { throw ModelFailure("a cut at \(cut.end), past \(offset)") }
        if cut.end < log.logStartOffset { return try restart(at: cut.end, life) }
        model.acknowledgedEnd = min(model.acknowledgedEnd, cut.end)
        try perform(log.beginTruncation(at: cut, now: now), life)
        model.truncate(to: cut.end)
        guard log.logEndOffset == max(model.end, log.logStartOffset) else {
            throw ModelFailure("truncated to \(log.logEndOffset), not to \(model.end)")
        }
        try model.check(contentsOf: log)
    }

    private mutating func restart(at offset: Int64, _ life: LogLife) throws {
        note("restart at \(offset)")
        let truncation = life.log.beginRestart(at: offset, now: now)
        model.pendingRestart = offset
        try perform(truncation, life)
        model.restart(at: offset)
        guard life.log.logStartOffset == offset, life.log.logEndOffset == offset else {
            throw ModelFailure("restarted at \(life.log.logStartOffset)..<\(life.log.logEndOffset)")
        }
    }

    /// The steps of a truncation. One that finds no space is repeated when there is some.
    private mutating func perform(_ truncation: LogTruncation, _ life: LogLife) throws {
        while true {
            do {
                try truncation.prepare()
                try writeCheckpoints(life, recoveryPoint: life.log.recoveryPoint, sync: true)
                let recovered = try truncation.perform()
                for event in recovered.events where event.level == .error {
                    throw ModelFailure("a truncation found \(event)")
                }
                life.log.endTruncation(recovered)
                truncations += 1
                return
            } catch let error as FileError where error.isOutOfSpace {
                disk.capacity = nil
                note("no space for a truncation: \(error)")
            }
        }
    }
}
