import MartletBugInjection
import MartletBytes
import MartletClocks
import MartletKafkaMessages
import MartletKafkaProtocol
import MartletModelSupport
import MartletRecords
import MartletShareDelivery

/// The order by key and the delays of one `InFlightRecords`, without a broker.
///
/// Scans end late, the leader crashes, the clock jumps, the settings change, finished jobs are redelivered, and the log deletes or
/// compacts records. After each life all times pass, and the group has to finish every job.
package struct DeferralModelRun: ModelRun {
    package static let lives = 3

    /// What the group has done, as far as a stored state has it.
    private struct Progress {
        /// Accepted, dead or skipped.
        var finished: Set<Int64> = []
        /// The unfinished offsets that have been in the group's ranges.
        var admitted: Set<Int64> = []
        /// The offsets that have ever been redelivered.
        var redelivered: Set<Int64> = []
    }

    package private(set) var trace: [String] = []
    private var generator: SeededGenerator
    private let smallThresholds: Set<Threshold>
    private let changesSettings: Bool
    private let deletesRecords: Bool
    private let compactsRecords: Bool
    private let keyCount: UInt8
    private var log = JobLog()
    private var rules = ShareRules()
    private var records = InFlightRecords(startingAt: 0)
    private var progress = Progress()
    private var stored = (value: SharePartitionValue(), progress: Progress())
    /// The scans that have been read, and have not reached `records` yet.
    private var scans: [LogScan.Purpose: LogScan] = [:]
    /// Until when the worker believes that it has each record. A crash does not change that.
    private var locks: [Int64: MonotonicTime] = [:]
    private var now = MonotonicTime.zero
    private var wall = WallTime(timestamp: 1_000_000)

    package init(seed: UInt64) {
        generator = SeededGenerator(seed: seed)
        smallThresholds = seed.isMultiple(of: 4) ? [] : [.shareDeferral]
        changesSettings = generator.chance(0.5)
        deletesRecords = generator.chance(0.3)
        compactsRecords = deletesRecords ? false : generator.chance(0.3)
        keyCount = .random(in: 1...(generator.chance(0.5) ? 5 : 24), using: &generator)
        rules.deferral.logDeletesRecords = !compactsRecords
        rules.lockDuration = 3_000
        rules.deliveryLimit = 3
        rules.retryBackoff = 100
        rules.maximumLocks = generator.chance(0.5) ? 5 : 10_000
        chooseSettings()
    }

    package mutating func live() throws {
        try Threshold.withSmall(smallThresholds) {
            for _ in 0..<600 {
                try takeRandomStep()
                try advance()
            }
            try finishAllJobs()
        }
    }

    private mutating func takeRandomStep() throws {
        switch Int.random(in: 0..<100, using: &generator) {
        case 0..<12: produce()
        case 12..<42: try scan(for: any(LogScan.Purpose.allCases))
        case 42..<43: try redeliver()
        case 43..<44: records.release(heldBy: "worker", mayStillWork: true, now: now, rules: rules)
        case 44..<45: records.refreshReports(wall: wall)
        case 45..<57: try fetch()
        case 57..<72: try acknowledgeSome()
        case 72..<77: writeDeadLetters()
        case 77..<79: try resolveBlockingRecords()
        case 79..<89: pass(.random(in: 0...400, using: &generator))
        case 89..<90: setClock(by: .random(in: -5_000...5_000, using: &generator))
        case 90..<95: store()
        case 95..<96: try crash()
        case 96..<97: if changesSettings { chooseSettings() }
        case 97..<98: removeRecords()
        default:
            try checkNothingIsHeldUp()
            try checkReports()
        }
    }

    private mutating func any<Element>(_ elements: [Element]) -> Element {
        elements[Int.random(in: elements.indices, using: &generator)]
    }

    // MARK: Producers, operators and the machine

    private mutating func produce() {
        var batch: [JobLog.Job] = []
        for _ in 0..<Int.random(in: 1...8, using: &generator) {
            let key = generator.chance(0.5) ? nil : UInt8.random(in: 0..<keyCount, using: &generator)
            // Round times, so that many jobs have the same.
            let time = (wall.timestamp + .random(in: -1_000...9_000, using: &generator)) / 1_000 * 1_000
            let header: JobLog.Job.Header =
                generator.chance(0.02) ? .garbage : any([.absent, .time(time), .time(time)])
            let timestamp = wall.timestamp + .random(in: -300...300, using: &generator)
            batch.append(JobLog.Job(key: key, timestamp: timestamp, header: header, under: rules.deferral))
        }
        log.append(batch, compression: generator.chance(0.1) ? .lz4 : .none)
    }

    private mutating func chooseSettings() {
        rules.deferral.isOrdered = generator.chance(0.6)
        rules.deferral.blocksKeys = rules.deferral.isOrdered && generator.chance(0.5)
        rules.deferral.delays.fixed = any([0, 0, 700, 3_000])
        rules.deferral.delays.longest = any([0, 8_000, 8_000])
        for index in log.jobs.indices {
            // A job keeps the time that it had when the group reached it.
            if index >= stored.value.nextOffset { log.jobs[index].add(rules.deferral.delays) }
            log.jobs[index].add(isOrdered: rules.deferral.isOrdered)
        }
        trace.append("at offset \(log.end): \(rules.deferral)")
    }

    private mutating func removeRecords() {
        if deletesRecords { log.start = min(log.start + .random(in: 0...30, using: &generator), log.end) }
        guard compactsRecords, log.cleanedOffset < log.end else { return }
        // A scan under way would bring records that are gone. A leader's next compaction or delivery corrects that.
        scans = [:]
        log.compact { generator.chance(0.15) }
    }

    /// A stored lock ends by the clocks of two leaders, so it is only as good as these.
    private mutating func setClock(by milliseconds: Int64) {
        wall.timestamp += milliseconds
        locks = [:]
    }

    private mutating func redeliver() throws {
        let accepted = progress.finished.filter { log.has($0) && !log[$0].mayBeRefused }.sorted()
        guard !accepted.isEmpty else { return }
        let offset = any(accepted)
        guard let scan = log.scan(from: offset, batchCount: 1) else { return }
        guard !records.pendingOffsets(in: scan).contains(offset) else {
            throw ModelFailure("deferral: the finished \(offset) counts as deferred")
        }
        let keys = scan.key(at: offset).map { [offset: $0] } ?? [:]
        do {
            try acknowledge(offset, type: DeadRecordAction.redeliver.rawValue, recordKeys: keys)
        } catch let error as ShareError where error.code == .throttlingQuotaExceeded {
            return
        }
        progress.finished.remove(offset)
        progress.redelivered.insert(offset)
    }

    private mutating func pass(_ milliseconds: Int64) {
        now = now + .milliseconds(milliseconds)
        wall.timestamp += milliseconds
        records.expireLocks(now: now, rules: rules)
    }

    private mutating func store() {
        records.store(in: &stored.value, now: now, wall: wall)
        stored.progress = progress
    }

    private mutating func crash() throws {
        trace.append("a crash takes the group back to offset \(stored.value.nextOffset)")
        records = try InFlightRecords(stored.value, now: now, wall: wall)
        progress = stored.progress
        scans = [:]
    }

    private mutating func resolveBlockingRecords() throws {
        for range in records.ranges where range.state == .blocking {
            let action = any([DeadRecordAction.unblock, .skip])
            try acknowledge(range.offsets.lowerBound, type: action.rawValue)
            if action == .skip { finish(range.offsets.lowerBound) }
        }
    }

    // MARK: The leader

    /// Ends the scan for this purpose, or begins one.
    private mutating func scan(for purpose: LogScan.Purpose) throws {
        if let scan = scans.removeValue(forKey: purpose) {
            records.apply(scan, for: purpose)
        } else if let offset = records.nextScanOffset(for: purpose, in: 0..<log.end, wall: wall) {
            scans[purpose] = log.scan(from: offset, batchCount: .random(in: 1...10, using: &generator))
            guard scans[purpose] != nil else { throw ModelFailure("deferral: a sound log cannot be scanned") }
        }
    }

    /// Does what a leader does after each change, and checks the records that it admits.
    private mutating func advance() throws {
        if !rules.deferral.blocksKeys {
            for range in records.ranges where range.state == .blocking { finish(range.offsets.lowerBound) }
        }
        records.adopt(rules.deferral)
        records.noteCompaction(below: log.cleanedOffset)
        var revision: Int
        repeat {
            records.admitRecords(now: now, wall: wall, localStartOffset: 0, rules: rules)
            for range in records.ranges {
                for offset in range.offsets where !progress.admitted.contains(offset) {
                    try checkAdmission(of: offset, isRefused: range.isArchiving)
                }
            }
            revision = records.revision
            records.skipDeleted(below: log.start)
        } while records.revision != revision
    }

    private mutating func writeDeadLetters() {
        let dead = records.ranges.filter(\.isArchiving).flatMap(\.offsets)
        records.archive(0..<Int64.max)
        let blocking = Set(records.ranges.flatMap(\.offsets))
        for offset in dead where !blocking.contains(offset) { finish(offset) }
    }

    private mutating func finish(_ offset: Int64) {
        progress.finished.insert(offset)
        progress.admitted.remove(offset)
    }

    // MARK: A worker

    private mutating func fetch() throws {
        let demand = Acquisition.Demand(
            maxRecords: .random(in: 1...20, using: &generator), batchSize: 0, splitsBatches: true)
        var acquisition = ShareContenders<Int>().beginAcquisition(
            by: "worker", demand: demand, of: records, below: log.end, now: now, rules: rules)
        var position = records.firstOffsetToAcquire(below: log.end, now: now)
        while let next = records.nextAvailable(from: position, for: acquisition, now: now, rules: rules)?.lowerBound,
            next < log.end
        {
            position = next + 1
            if log.has(next) {
                records.acquire(next..<position, into: &acquisition, now: now, rules: rules)
            } else {
                records.skip(next..<position)
            }
        }
        try advance()
        // In an ordered group the worker gets its records only after a write. Without one, the response was lost.
        guard generator.chance(0.5) else { return }
        store()
        for offset in acquisition.ranges.flatMap(\.offsets) {
            try checkKeyIsFree(for: offset)
            locks[offset] = now + .milliseconds(rules.lockDuration)
        }
    }

    private mutating func acknowledgeSome() throws {
        for offset in records.ranges.filter(\.isAcquired).flatMap(\.offsets) where generator.chance(0.7) {
            let type = generator.chance(0.8) ? AcknowledgeType.accept : any([.release, .reject])
            try acknowledge(offset, type: type.rawValue)
            if type == .accept { finish(offset) }
        }
    }

    private mutating func acknowledge(_ offset: Int64, type: Int8, recordKeys: [Int64: KeyHash] = [:]) throws {
        let batch = AcknowledgementRun.Batch(first: offset, last: offset, types: [type])
        let runs = try AcknowledgementRun.runs(of: [batch], mayRenew: false, isSessionless: true)
        try records.acknowledge(runs, by: "worker", recordKeys: recordKeys, now: now, rules: rules)
        locks[offset] = nil
    }

    // MARK: Checks

    private mutating func checkAdmission(of offset: Int64, isRefused: Bool) throws {
        let job = log[offset]
        guard !progress.finished.contains(offset) else { throw ModelFailure("deferral: \(offset) comes again") }
        progress.admitted.insert(offset)
        if job.isAlwaysOrdered, let other = admittedJobs(besides: offset).first(where: { log[$0].isAlwaysOrdered }) {
            throw ModelFailure("deferral: \(offset) and \(other) of one key are admitted together")
        }
        guard !progress.redelivered.contains(offset) else { return }
        guard isRefused ? job.mayBeRefused : !job.mustBeRefused else {
            throw ModelFailure("deferral: \(offset) with the header \(job.header) is refused: \(isRefused)")
        }
        guard job.dueTimes.lowerBound <= wall.timestamp else {
            throw ModelFailure("deferral: \(offset) is \(job.dueTimes.lowerBound - wall.timestamp) ms early")
        }
        if job.isAlwaysOrdered, let earlier = unfinishedJobs(before: offset).first(where: { log[$0].isAlwaysOrdered }) {
            throw ModelFailure("deferral: \(offset) overtakes \(earlier) of its key")
        }
    }

    private func checkKeyIsFree(for offset: Int64) throws {
        guard log[offset].isAlwaysOrdered, let key = log[offset].key else { return }
        for (locked, end) in locks where end > now && log[locked].key == key && log[locked].isAlwaysOrdered {
            throw ModelFailure("deferral: \(offset) is delivered while \(locked) is locked")
        }
    }

    /// The other jobs with the same key in the group's ranges.
    private func admittedJobs(besides offset: Int64) -> [Int64] {
        guard let key = log[offset].key else { return [] }
        return records.ranges.flatMap(\.offsets).filter { $0 != offset && log[$0].key == key }
    }

    /// The jobs with the same key that are in the log or in the group's ranges, and are not finished.
    private func unfinishedJobs(before offset: Int64) -> [Int64] {
        guard let key = log[offset].key else { return [] }
        return (0..<offset).filter { earlier in
            guard log[earlier].key == key, !progress.finished.contains(earlier) else { return false }
            return exists(earlier)
        }
    }

    private var mayBeAtKeyLimit: Bool { !smallThresholds.isEmpty && keyCount > 5 }

    /// Whether the job is in the log, or still in the group's ranges.
    private func exists(_ offset: Int64) -> Bool {
        log.has(offset) || records.ranges.contains { $0.offsets.contains(offset) }
    }

    /// Once all scans have ended, only its own time and its own key keep a job waiting, unless a limit is reached.
    private mutating func checkNothingIsHeldUp() throws {
        try scanToEnd()
        guard rules.deferral.needsScan, rules.maximumLocks > log.end else { return }
        for offset in (0..<(mayBeAtKeyLimit ? records.nextOffset : log.end)).filter(log.has) {
            guard !progress.finished.contains(offset), !progress.admitted.contains(offset) else { continue }
            let job = log[offset]
            if mayBeAtKeyLimit, job.key != nil { continue }
            let hasOtherJobs = !unfinishedJobs(before: offset).isEmpty || !admittedJobs(besides: offset).isEmpty
            let waitsForKey = job.isEverOrdered && hasOtherJobs
            guard waitsForKey || job.dueTimes.upperBound > wall.timestamp else {
                throw ModelFailure("deferral: \(offset) is due, and is held up")
            }
        }
    }

    /// Compares the stored start offset and counts, from which all reports are made, with the jobs that are unfinished.
    private mutating func checkReports() throws {
        // A removed record of the `ScheduledKeys` leaves the counts when its key gets a queue again. After a compaction that
        // is at the record's time, and after a deletion as soon as there is room.
        if compactsRecords || deletesRecords && mayBeAtKeyLimit { return }
        records.refreshReports(wall: wall)
        try scanToEnd()
        var value = SharePartitionValue()
        records.store(in: &value, now: now, wall: wall)
        let neverFinished = (0..<records.nextOffset).filter { !progress.finished.contains($0) }
        let unfinished = neverFinished.filter(exists)
        let deletedCount = neverFinished.count - unfinished.count
        guard value.deletedCount == deletedCount else {
            throw ModelFailure("deferral: \(deletedCount) jobs are deleted, and \(value.deletedCount) reported")
        }
        guard value.startOffset == unfinished.first ?? records.nextOffset else {
            throw ModelFailure("deferral: the start offset is \(value.startOffset), and unfinished are \(unfinished)")
        }
        let reported = value.unfinishedCount + value.scheduledCount + value.blockingCount
        guard reported == unfinished.count else {
            throw ModelFailure("deferral: \(unfinished.count) jobs are unfinished, and \(reported) reported")
        }
    }

    private mutating func scanToEnd() throws {
        repeat {
            for purpose in LogScan.Purpose.allCases {
                try scan(for: purpose)
                try advance()
            }
        } while !scans.isEmpty || LogScan.Purpose.allCases.contains(where: needsScan)
    }

    private func needsScan(for purpose: LogScan.Purpose) -> Bool {
        records.nextScanOffset(for: purpose, in: 0..<log.end, wall: wall) != nil
    }

    private mutating func finishAllJobs() throws {
        trace.append("finishing \(log.end) jobs")
        for _ in 0..<10 * log.end + 100 where records.startOffset < log.end || records.hasDeferredRecords {
            pass(1_000)
            try advance()
            try scanToEnd()
            try fetch()
            try advance()
            try acknowledgeSome()
            writeDeadLetters()
            try resolveBlockingRecords()
        }
        guard records.startOffset == log.end, !records.hasDeferredRecords else {
            throw ModelFailure("deferral: the group stays at \(records.startOffset) of \(log.end)")
        }
        let unfinished = (0..<log.end).filter { !progress.finished.contains($0) }
        if let lost = unfinished.first(where: log.has) { throw ModelFailure("deferral: \(lost) is lost") }
        guard compactsRecords || records.deletedCount == unfinished.count else {
            throw ModelFailure("deferral: \(unfinished.count) jobs were deleted, and \(records.deletedCount) reported")
        }
    }
}
