import MartletBytes
import MartletFiles
import MartletLogModels
import MartletLogStorage
import MartletRecords
import MartletSimulatedDisk
import Testing

/// A log that is cut or emptied while it stays open.
@Suite struct TruncationTests {
    let harness: LogHarness

    init() throws { harness = try LogHarness(SimulatedFileSystem(), "/t-0", configuration: .small) }

    private func fill() throws {
        for index in 0..<60 {
            try harness.append(
                Batch(count: 2, valueSize: 60, producer: (1, 0, Int32(index * 2))), leaderEpoch: Int32(index / 20))
        }
    }

    @Test func nothingBehindTheCutStays() throws {
        try fill()
        let all = try harness.offsets()
        for offset in [Int64(119), 118, 82, 40, 41, 6, 1] {
            try harness.truncate(to: offset)
            let end = offset & ~1
            #expect(harness.log.logEndOffset == end && harness.log.syncedOffset == end && !harness.log.isTruncating)
            #expect(try harness.offsets() == all.filter { $0.upperBound < offset })
            #expect(harness.log.activeProducers.map(\.lastSequence) == (end == 0 ? [] : [Int32(end) - 1]))
            #expect(harness.log.latestLeaderEpoch == (end == 0 ? nil : LeaderEpoch(Int32((end - 1) / 40))))
        }
        #expect(try harness.append(Batch()).baseOffset == 0)
    }

    @Test func theLogGoesOnBehindTheCutAndIsRecoveredSo() throws {
        try fill()
        try harness.truncate(to: 70)
        try harness.append(Batch(count: 3, fill: 0x7A, producer: (1, 0, 70)), leaderEpoch: 7)
        let offsets = try harness.offsets()
        #expect(offsets.suffix(2) == [68...69, 70...72])
        for isClean in [false, true] {
            try harness.reopen(cleanly: isClean, recoveryPoint: 70)
            #expect(try harness.offsets() == offsets)
            #expect(harness.log.offset(forLeaderEpoch: 6)?.endOffset == 70)
            #expect(harness.events.allSatisfy { $0.level == .info })
        }
    }

    @Test func whatIsNotSyncedYetIsKept() throws {
        harness.configuration.flushMessages = 1000
        harness.log.configure(harness.configuration)
        try fill()
        #expect(harness.log.syncedOffset < 118)
        try harness.truncate(to: 118)
        #expect(harness.log.syncedOffset == 118)
        #expect(try harness.offsets().last == 116...117)
    }

    @Test func questionsWaitWhileTheFilesAreCut() throws {
        try fill()
        let cut = harness.settle(harness.log.cut(before: 70))
        let truncation = harness.log.beginTruncation(at: cut, now: harness.now)
        #expect(harness.log.logEndOffset == 70 && harness.log.recoveryPoint == 70)
        #expect(try harness.append(Batch()).error == .storage)
        #expect(harness.log.takeSync(now: harness.now) == nil)
        guard case .needsDisk(let job) = harness.log.read(from: 60, maximumBytes: 1 << 20, upTo: 70) else {
            Issue.record("a log is read while its files are cut")
            return
        }
        let result = job.run()
        harness.log.endTruncation(try truncation.perform())
        guard case .bytes(let read) = harness.settle(harness.log.finish(result)) else {
            Issue.record("the question was not asked again")
            return
        }
        #expect(read.nextOffset == 70)
    }

    @Test(arguments: [Int64(500), 60, 0]) func aLogBeginsAnew(offset: Int64) throws {
        try fill()
        try harness.restart(at: offset)
        #expect(harness.log.logStartOffset == offset && harness.log.logEndOffset == offset)
        #expect(harness.log.activeProducers.isEmpty && harness.log.latestLeaderEpoch == nil && harness.log.size == 0)
        try harness.reopen(cleanly: false, recoveryPoint: offset)
        #expect(harness.log.logStartOffset == offset && harness.log.logEndOffset == offset)
        #expect(try harness.append(Batch(count: 2)).baseOffset == offset)
        try harness.reopen()
        #expect(try harness.offsets(from: offset) == [offset...offset + 1])
        #expect(harness.events.allSatisfy { $0.level == .info })
    }

    @Test func anInterruptedRestartStillKeepsItsRecords() throws {
        try fill()
        let segmentCount = harness.log.segmentCount
        var restart = harness.log.beginRestart(at: 0, now: harness.now)
        restart.keepsCutRecords = true
        try restart.prepare()
        try harness.reopen(cleanly: false, recoveryPoint: 0)
        #expect(harness.log.logEndOffset == 0)
        #expect(try harness.fileSystem.list(harness.directory).count { $0.hasSuffix(".cut") } == segmentCount)
    }

    /// The marker alone changes nothing until the checkpoint has the new offset.
    @Test func anInterruptedRestartIsCompletedIfTheCheckpointKnowsIt() throws {
        try fill()
        let all = try harness.offsets()
        try harness.log.beginRestart(at: 300, now: harness.now).prepare()
        try harness.reopen(cleanly: false, recoveryPoint: 120)
        #expect(try harness.offsets() == all)
        try harness.log.beginRestart(at: 300, now: harness.now).prepare()
        try harness.reopen(cleanly: false, recoveryPoint: 300)
        #expect(harness.log.logStartOffset == 300 && harness.log.logEndOffset == 300)
        #expect(harness.events.contains(.restarted(offset: 300)))
        try harness.reopen(cleanly: false, recoveryPoint: 300)
        #expect(!harness.events.contains(.restarted(offset: 300)))
    }
}

extension LogHarness {
    func truncate(to offset: Int64) throws {
        let truncation = log.beginTruncation(at: settle(log.cut(before: offset)), now: now)
        try truncation.prepare()
        log.endTruncation(try truncation.perform())
    }

    func restart(at offset: Int64) throws {
        let truncation = log.beginRestart(at: offset, now: now)
        try truncation.prepare()
        log.endTruncation(try truncation.perform())
    }
}
