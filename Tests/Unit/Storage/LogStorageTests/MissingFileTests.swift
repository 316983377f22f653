import MartletBytes
import MartletClocks
import MartletFiles
import MartletLogModels
import MartletLogStorage
import MartletRecords
import MartletSimulatedDisk
import MartletTestSupport
import Testing

/// Files that are lost or outdated, beside a replica that is intact.
@Suite struct MissingFileTests {
    let disk = SimulatedFileSystem()
    let damaged: LogHarness
    let good: LogHarness

    init() throws {
        damaged = try LogHarness(disk, "/t-0", configuration: .small)
        good = try LogHarness(SimulatedFileSystem(), "/t-0", configuration: .small)
        try disk.syncDirectory("/")
    }

    private func onBoth(_ body: (LogHarness) throws -> Void) rethrows { try [damaged, good].forEach(body) }

    /// Appends the offsets 0 to 199, in several segments and leader epochs.
    private func fill() throws {
        try onBoth { harness in
            for index in 0..<100 { try harness.append(Batch(count: 2, valueSize: 80), leaderEpoch: Int32(index / 25)) }
        }
    }

    /// Removes all files of some segments, and returns their offsets.
    @discardableResult
    private func lose(segments: Range<Int>) throws -> Range<Int64> {
        let bases = try damaged.names(".log").compactMap { Int64($0.prefix(20)) } + [damaged.log.logEndOffset]
        let offsets = bases[segments.lowerBound]..<bases[segments.upperBound]
        for name in try damaged.names()
        where !name.hasSuffix(".start") && offsets.contains(Int64(name.prefix(20)) ?? -1) {
            try disk.removeFile(damaged.path(name))
        }
        try disk.syncDirectory(damaged.directory)
        return offsets
    }

    private func expectWhole(from offset: Int64 = 0) throws {
        try damaged.reopen(logStartOffset: offset)
        #expect(damaged.log.corruptOffsets.isEmpty)
        #expect(try damaged.offsets(from: offset) == good.offsets(from: offset))
        #expect((offset..<200).map(damaged.log.leaderEpoch) == (offset..<200).map(good.log.leaderEpoch))
    }

    @Test(arguments: [0..<1, 0..<3, 1..<2, 1..<4], [true, false])
    func lostSegmentsAreDamage(segments: Range<Int>, hasSmallFiles: Bool) throws {
        try fill()
        let lost = try lose(segments: segments)
        if !hasSmallFiles { try disk.removeFile(damaged.path("leader-epoch-checkpoint")) }
        for cleanly in [true, false, true] {
            try damaged.reopen(
                cleanly: cleanly, recoveryPoint: 200, logStartOffset: hasSmallFiles ? 0 : nil,
                isStartKnown: hasSmallFiles)
            #expect(damaged.log.logStartOffset == 0)
            #expect(damaged.log.corruptOffsets == [lost])
        }
        if case .bytes(let read) = damaged.read(from: 0) { #expect(read.nextOffset == lost.lowerBound) }
        try damaged.repair(from: good)
        try expectWhole()
        #expect(try damaged.names(".log") == good.names(".log"))
    }

    /// The power fails after the first checkpoint has stored the recovery point, and before it has stored the start.
    @Test(arguments: 0..<12)
    func aFirstSegmentThatWasNeverSyncedDoesNotMoveTheStart(changesOfInterruptedRecovery: Int) throws {
        while damaged.log.segmentCount < 2 { try damaged.append(Batch(valueSize: 1_000).bytes, sync: false) }
        try damaged.replace(firstLog, with: [])
        disk.cutPower(afterChanges: changesOfInterruptedRecovery)
        try? damaged.reopen(cleanly: false, recoveryPoint: 0, logStartOffset: nil)

        let recovered = try LogHarness(disk.kill(), damaged.directory, afterCrashWith: 0)
        #expect(recovered.log.logStartOffset == 0 && recovered.log.logEndOffset == 0)
    }

    @Test(arguments: [false, true])
    func anEmptiedSegmentAtTheStartLeavesNoAbortedTransaction(isEarlierSegmentDeleted: Bool) throws {
        try damaged.append(Batch(valueSize: 3_000))
        try damaged.append(Batch(valueSize: 3_000, producer: (7, 0, 0), isTransactional: true).bytes, sync: false)
        let abort = EndTransactionMarker(.abort, coordinatorEpoch: 0)
            .batch(producerId: 7, producerEpoch: 0, timestamp: damaged.now.timestamp)
        try damaged.append(abort.all.bytes, origin: .coordinator, sync: false)
        try damaged.append(Batch(valueSize: 3_000).bytes, sync: false)
        try damaged.replace("00000000000000000001.log", with: [])
        if isEarlierSegmentDeleted { _ = try lose(segments: 0..<1) }
        try damaged.reopen(cleanly: false, recoveryPoint: 1, logStartOffset: 1)
        try #require(damaged.log.logEndOffset == 1)

        try damaged.append(Batch(valueSize: 3_000, producer: (7, 1, 0), isTransactional: true))
        try damaged.end(.commit, 7, epoch: 1)
        try damaged.reopen(logStartOffset: 1)
        #expect(damaged.log.abortedTransactions(from: 1, to: .max).isEmpty)
    }

    @Test func deletedSegmentsAreNoDamageBesideAnOldCheckpoint() throws {
        try fill()
        damaged.log.deleteRecords(before: 51)
        try #require(damaged.enforceRetention(now: damaged.now, highWatermark: 200)).rename()
        try damaged.reopen(cleanly: false, recoveryPoint: 200, logStartOffset: 0)
        #expect(damaged.log.logStartOffset == 51 && damaged.log.corruptOffsets.isEmpty)

        let lost = try lose(segments: 0..<1)
        try damaged.reopen(logStartOffset: 0)
        #expect(damaged.log.corruptOffsets == [51..<lost.upperBound])
        try damaged.repair(from: good)
        try expectWhole(from: 51)
    }

    @Test func anOfflineRecoveryTakesNoLostSegmentForDeleted() throws {
        try fill()
        try lose(segments: 0..<1)
        #expect(try LogEnd(of: damaged.directory, recoveryPoint: 200, disk).start(checkpointed: 0) == 0)
        good.log.deleteRecords(before: 51)
        try #require(good.enforceRetention(now: good.now, highWatermark: 200)).rename()
        #expect(try LogEnd(of: good.directory, recoveryPoint: 200, good.fileSystem).start(checkpointed: 0) == 51)
    }

    @Test func anOpenLogKeepsItsEndWithoutItsActiveSegment() throws {
        try fill()
        let lost = try lose(segments: (damaged.log.segmentCount - 1)..<damaged.log.segmentCount)
        try damaged.apply(.rebuild(from: lost.lowerBound))
        #expect(damaged.log.corruptOffsets == [lost])
        try damaged.repair(from: good)
        try expectWhole()
    }

    @Test func anOpenLogRollsWithoutItsActiveSegment() throws {
        try fill()
        let lost = try lose(segments: (damaged.log.segmentCount - 1)..<damaged.log.segmentCount)
        try onBoth { try $0.append(Batch(valueSize: 3_900), leaderEpoch: 3) }
        try damaged.apply(.rebuild(from: lost.lowerBound))
        #expect(damaged.log.corruptOffsets == [lost])
        try damaged.repair(from: good)
        try expectWhole()
    }

    @Test func aTransactionThatEndedAmongDeletedRecordsStaysEnded() throws {
        try onBoth { harness in
            try harness.append(Batch(valueSize: 3_000, producer: (7, 0, 0), isTransactional: true))
            try harness.append(Batch(valueSize: 3_000))
            try harness.end(.commit, 7)
            try harness.append(Batch())
            try harness.append(Batch(valueSize: 3_000))
        }
        damaged.log.deleteRecords(before: 3)
        try #require(damaged.enforceRetention(now: damaged.now, highWatermark: 5)).rename()
        try disk.removeFile(damaged.path("00000000000000000001.log"))
        try damaged.reopen(logStartOffset: 3)
        try damaged.repair(from: good)
        #expect(damaged.log.activeProducers.isEmpty)
    }

    @Test func aCopyRepairsAsMuchAsItHas() throws {
        try fill()
        let lost = try lose(segments: 0..<2)
        try damaged.reopen(logStartOffset: 0)
        try damaged.repair(sourceEnd: 10) { $0 < 10 ? try good.bytes(from: $0, upTo: 10) : [] }
        #expect(damaged.log.corruptOffsets == [10..<lost.upperBound])
        try damaged.repair(from: good)
        try expectWhole()
    }

    @Test(arguments: [true, false]) func outdatedLeaderEpochsAreRebuilt(cleanly: Bool) throws {
        try fill()
        let outdated = try damaged.content("leader-epoch-checkpoint")
        try damaged.append(Batch(), leaderEpoch: 7)
        try damaged.replace("leader-epoch-checkpoint", with: outdated)
        try damaged.reopen(cleanly: cleanly, recoveryPoint: 201, recoveryEpoch: 7)
        #expect(try damaged.offsets(from: 200) == [200...200])
        #expect(damaged.log.latestLeaderEpoch == 7)
        #expect(try damaged.content("leader-epoch-checkpoint") != outdated)
    }

    @Test func leaderEpochsThatWereRebuiltAfterDamageDoNotMoveTheStart() throws {
        try fill()
        try damaged.replace(firstLog, with: Array(try damaged.content(firstLog).prefix(10)))
        try disk.removeFile(damaged.path("leader-epoch-checkpoint"))
        for _ in 0..<2 {
            try damaged.reopen(cleanly: false, recoveryPoint: 200, isStartKnown: false)
            #expect(damaged.log.logStartOffset == 0)
        }
    }

    @Test(arguments: [true, false]) func aDamagedEpochDoesNotGetIntoRebuiltLeaderEpochs(endsSegment: Bool) throws {
        try fill()
        var bytes = try damaged.content(firstLog)
        let positions = try bytes.withUnsafeBytes(batchPositions)
        let lowestByteOfEpoch = 15
        bytes[positions[endsSegment ? positions.count - 1 : 3] + lowestByteOfEpoch] ^= 0x40
        try damaged.replace(firstLog, with: bytes)
        try disk.removeFile(damaged.path("leader-epoch-checkpoint"))
        try damaged.reopen(cleanly: false, recoveryPoint: 200)
        #expect(damaged.log.latestLeaderEpoch == 3)
        try damaged.repair(from: good)
        try expectWhole()
    }

    @Test func aDamagedEpochAfterTheRecoveryPointIsNotTheLogsLast() throws {
        try fill()
        var bytes = try damaged.content(firstLog)
        let lowestByteOfEpoch = 15
        bytes[try bytes.withUnsafeBytes(batchPositions)[3] + lowestByteOfEpoch] ^= 0x40
        try damaged.replace(firstLog, with: bytes)
        try damaged.reopen(cleanly: false, recoveryPoint: 0)
        #expect(damaged.log.latestLeaderEpoch == good.log.leaderEpoch(at: damaged.log.logEndOffset - 1))
    }

    /// The files of the simulated disk look decades old.
    @Test func aLostSegmentDoesNotExpireBeforeTheNextOne() throws {
        try fill()
        try lose(segments: 0..<1)
        try damaged.reopen(cleanly: false, recoveryPoint: 200, logStartOffset: 0)
        #expect(damaged.enforceRetention(now: damaged.now, highWatermark: 200) == nil)
        let later = WallTime(timestamp: damaged.now.timestamp + 2 * damaged.log.configuration.retentionMs)
        #expect(damaged.enforceRetention(now: later, highWatermark: 200) != nil)
    }

    @Test func aLogWithoutItsEndForgetsTheProducersThere() throws {
        try fill()
        try damaged.append(Batch(producer: (7, 0, 0), isTransactional: true), leaderEpoch: 3)
        _ = try damaged.log.close()?.perform()
        try lose(segments: (damaged.log.segmentCount - 1)..<damaged.log.segmentCount)
        try damaged.reopen(closing: false)
        #expect(damaged.log.activeProducers.isEmpty)
    }

    @Test func aLostAbortMarkerCommitsNothing() throws {
        try onBoth { harness in
            try harness.append(Batch())
            try harness.append(Batch(producer: (7, 0, 0), isTransactional: true))
            try harness.roll()
            try harness.end(.abort, 7)
            try harness.roll()
            try harness.append(Batch(producer: (7, 0, 1), isTransactional: true))
            try harness.end(.commit, 7)
        }
        let lost = try lose(segments: 1..<2)
        for _ in 0..<2 {
            try damaged.reopen()
            #expect(damaged.log.firstUndecidedOffset(from: 0) == 1)
            #expect(damaged.log.firstUndecidedOffset(from: lost.upperBound) == nil)
        }
        try damaged.repair(from: good)
        #expect(damaged.log.firstUndecidedOffset(from: 0) == nil)
        #expect(damaged.log.abortedTransactions(from: 0, to: .max).map(\.firstOffset) == [1])
        #expect(try damaged.names(".rebuild").isEmpty)
    }

    @Test(arguments: [true, false], [true, false])
    func anIndexThatIsLostWithItsChecksumIsRebuilt(isSetBack: Bool, cleanly: Bool) throws {
        let checksums = "transaction-index-checksums"
        var versions: [[UInt8]] = []
        for producer: Int64 in [7, 8] {
            try damaged.append(Batch(producer: (producer, 0, 0), isTransactional: true))
            try damaged.end(.abort, producer)
            try damaged.roll()
            versions.append(try damaged.content(checksums))
        }
        _ = try damaged.log.close()?.perform()
        try disk.removeFile(damaged.path(try #require(try damaged.names(".txnindex").last)))
        try disk.removeFile(damaged.path(checksums))
        if isSetBack { try damaged.replace(checksums, with: versions[0]) }
        try damaged.reopen(cleanly: cleanly, closing: false, recoveryPoint: damaged.log.logEndOffset)
        #expect(damaged.log.abortedTransactions(from: 0, to: .max).map(\.producerID) == [7, 8])
    }

    @Test(arguments: [true, false])
    func aFileThatIsCutToTheSizeOfACompactedCopyLosesNoTombstone(isCopyEmpty: Bool) throws {
        try onBoth { harness in
            harness.configuration.cleanupPolicy = .compact
            harness.configuration.deleteRetentionMs = 0
            harness.log.configure(harness.configuration)
            try harness.append([Keyed("deleted", "1")])
            try harness.roll()
            try harness.append([Keyed("deleted", nil), Keyed("other", isCopyEmpty ? nil : "1")])
            try harness.roll()
        }
        for _ in 0..<2 {
            try onBoth { try $0.roll() }
            good.now.timestamp += 1_000
            try good.compact()
        }
        let names = try damaged.names(".log")
        let bases = names.compactMap { Int64($0.prefix(20)) }
        let copied = try good.batches().map(\.header).filter { (bases[1]..<bases[2]).contains($0.baseOffset) }
        let copiedBytes = copied.reduce(0) { $0 + $1.totalSize }
        try #require(copied.isEmpty == isCopyEmpty)
        try damaged.replace(names[1], with: Array(damaged.content(names[1]).prefix(copiedBytes)))
        try damaged.reopen()
        try #require(damaged.log.corruptOffsets == [bases[1]..<bases[2]])

        try damaged.repair(from: good)
        #expect(try damaged.table() == (isCopyEmpty ? [:] : ["other": "1"]))
    }

    @Test func aLostSegmentBehindADamagedBatchLosesNoTombstone() throws {
        try onBoth { harness in
            harness.configuration.cleanupPolicy = .compact
            harness.configuration.deleteRetentionMs = 0
            harness.log.configure(harness.configuration)
            try harness.append([Keyed("deleted", "1")])
            try harness.append([Keyed("kept", String(repeating: "v", count: 2_500))])
            try harness.append([Keyed("filler", String(repeating: "f", count: 2_000))])
            try harness.append([Keyed("deleted", nil)])
            try harness.roll()
        }
        for _ in 0..<3 {
            try onBoth { try $0.roll() }
            good.now.timestamp += 1_000
            try good.compact()
        }
        let lost = try lose(segments: 1..<2)
        var bytes = try damaged.content(firstLog)
        bytes[bytes.count - 10] ^= 1
        try damaged.replace(firstLog, with: bytes)
        try damaged.reopen()
        try #require(damaged.log.corruptOffsets == [1..<lost.upperBound])

        try damaged.repair(from: good)
        let keys = try damaged.table().keys.sorted()
        #expect(keys == ["kept"])
    }

    @Test func aDamagedLengthAtTheEndOfACompactedSegmentIsRepairedAlone() throws {
        try onBoth { harness in
            harness.configuration.cleanupPolicy = .compact
            harness.log.configure(harness.configuration)
            try harness.roll()
        }
        var bytes = try damaged.content(firstLog)
        let lastBatch = try #require(try bytes.withUnsafeBytes(batchPositions).last)
        bytes[lastBatch + RecordBatchHeader.Position.batchLength + 1] ^= 1
        try damaged.replace(firstLog, with: bytes)
        try damaged.reopen()

        var repair = try damaged.beginRepair()
        let progress = try good.bytes(from: repair.nextOffset).withUnsafeBytes { try repair.store($0) }
        #expect(progress == .complete)
    }

    /// Only the damaged log has compacted a value and its tombstone away. It then loses the place of the value.
    private func loseCompactedValue() throws {
        try onBoth { harness in
            harness.configuration.cleanupPolicy = .compact
            harness.configuration.deleteRetentionMs = 0
            harness.log.configure(harness.configuration)
            try harness.append([Keyed("deleted", "1")])
            for index in 0..<12 { try harness.append([Keyed("\(index)", String(repeating: "v", count: 900))]) }
            try harness.append([Keyed("deleted", nil)])
        }
        for _ in 0..<2 {
            try onBoth { try $0.roll() }
            damaged.now.timestamp += 1_000
            try damaged.compact()
        }
        try #require(try !damaged.records().contains { $0.key == "deleted" })
        try lose(segments: 0..<1)
        try damaged.reopen(logStartOffset: 0)
        _ = damaged.settle(damaged.log.cut(before: damaged.log.logEndOffset))
    }

    @Test func aRepairBringsNoDeletedValueBackWhereverThePowerFails() throws {
        var generator = SeededGenerator(seed: TestSettings.seed)
        for changes in 0... {
            let test = try MissingFileTests()
            try test.loseCompactedValue()
            test.disk.cutPower(afterChanges: changes)
            let isDone = (try? test.damaged.repair(from: test.good)) != nil
            let survivor = test.disk.crash(using: &generator)
            let after = LogHarness(test.damaged.log, [], survivor, "/t-0", test.damaged.configuration)
            try after.reopen(cleanly: false, recoveryPoint: test.good.log.logEndOffset, logStartOffset: 0)
            if !isDone, !after.log.corruptOffsets.isEmpty { try after.repair(from: test.good) }
            #expect(try after.table() == test.good.table(), "\(changes) changes")
            if isDone { break }
        }
    }
}
