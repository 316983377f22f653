import MartletBytes
import MartletClocks
import MartletFiles
import MartletLogModels
import MartletLogStorage
import MartletSimulatedDisk
import MartletTestSupport
import Testing

/// Logs that have few open files, or no disk space.
struct ScarcityTests {
    let disk = SimulatedFileSystem()
    let harness: LogHarness

    init() throws { harness = try LogHarness(disk, "/data/t-0", configuration: .small) }

    private func batch(_ number: Int32) -> Batch {
        Batch(timestamp: Int64(number), valueSize: 1_000, producer: (1, 0, number))
    }

    /// Leaves only the log files, as a crash before the first sync does.
    private func writeWithoutSync(count: Int32) throws {
        for number in 0..<count { try harness.append(batch(number).bytes, leaderEpoch: number / 10, sync: false) }
    }

    private func restartWithFullDisk() throws {
        disk.capacity = 0
        try harness.reopen(cleanly: false, recoveryPoint: harness.log.recoveryPoint)
    }

    @Test func readsOfManySegmentsKeepFewFilesOpen() throws {
        for number in Int32(0)..<120 { try harness.append(batch(number)) }
        #expect(harness.log.segmentCount == 40 && harness.log.openFileCount <= 3)
        #expect(try harness.offsets(maximumBytes: 1).count == 120)
        #expect(harness.log.openFileCount <= 15)
    }

    @Test func aReadForTheBackupKeepsOneFileOpen() throws {
        for number in Int32(0)..<30 { try harness.append(batch(number)) }
        guard case .batches(let reads) = harness.settle(harness.log.readForBackup(0..<30, maximumBytes: .max)) else {
            Issue.record("nothing to read")
            return
        }
        let stored = try disk.list(harness.directory).filter { $0.hasSuffix(".log") }.flatMap(harness.content)
        // Only the first read may still need the disk.
        disk.withFaults { $0.script(.read, on: ".log", .broken, skipping: 1) }
        #expect(try reads.loadBytes() == stored)
    }

    @Test func aLogOpensOnAFullDiskAndWritesItsFilesLater() throws {
        try writeWithoutSync(count: 30)
        for _ in 0..<2 {
            try restartWithFullDisk()
            #expect(try harness.offsets(maximumBytes: 1).count == 30)
            #expect(harness.settle(harness.log.offset(forTimestamp: 17))?.offset == 17)
            #expect(harness.log.recoveryPoint == 0 && harness.log.leaderEpoch(at: 29) == 2)
            #expect(try harness.append(batch(29), leaderEpoch: 2).baseOffset == 29, "a retry is recognized")
        }
        disk.capacity = nil
        try harness.append(batch(30), leaderEpoch: 2)
        #expect(harness.log.recoveryPoint == 31)
        #expect(try disk.list(harness.directory).count { $0.hasSuffix(".snapshot") } == 10)
        try harness.reopen(cleanly: false, recoveryPoint: 31)
        #expect(harness.events == [.recovered(start: 0, end: 31, checkedBytes: 0)])
    }

    @Test(arguments: [15, 30] as [Int64]) func segmentsWithoutIndexesAreDeletedFromAFullDisk(start: Int64) throws {
        _ = try disk.open("/data/.lock", .readWriteCreate)
        DeletionReserve(in: "/data", disk).refill()
        try writeWithoutSync(count: 30)
        try restartWithFullDisk()
        disk.capacity = disk.usedBytes
        harness.log.deleteRecords(before: start)
        let deletion = try #require(harness.enforceRetention(now: 0, highWatermark: 30))
        try deletion.rename()
        try deletion.remove()
        try restartWithFullDisk()
        #expect(harness.log.firstSegmentOffset == start && harness.log.producer(1)?.lastSequence == 29)
    }

    @Test func aTornWriteAndItsEpochAreCutOnAFullDisk() throws {
        try harness.append(batch(0))
        try harness.append(batch(1), leaderEpoch: 7)
        try harness.replace(firstLog, with: Array(harness.content(firstLog).dropLast()))
        disk.capacity = 0
        try harness.reopen(cleanly: false, recoveryPoint: 1)
        try harness.append(batch(1), leaderEpoch: 6)
        try restartWithFullDisk()
        #expect(try harness.offsets() == [0...0, 1...1])
    }

    /// Leaves offset 0, and behind it the unsynced removal of a failed write.
    private func failSecondWrite(isFileClosed: Bool = false) throws {
        harness.configuration.segmentBytes = 16_384
        try harness.reopen()
        try harness.append(Batch(valueSize: 5_000, producer: (1, 0, 0)))
        // After a start, the segment's file is not open yet.
        if isFileClosed { try harness.reopen() }
        try disk.volume(of: harness.directory).sync()
        disk.capacity = 0
        #expect(throws: FileError.self) { try harness.append(Batch(valueSize: 11_000)) }
        disk.capacity = nil
    }

    @Test(arguments: [false, true], UInt64(0)..<20)
    func aFailedWriteDoesNotComeBackInFrontOfTheNextSegment(restarts: Bool, seed: UInt64) throws {
        try failSecondWrite(isFileClosed: true)
        if restarts { try harness.reopen() }
        try harness.append(Batch(valueSize: 12_000))
        try #require(harness.log.segmentCount == 2)

        var generator = SeededGenerator(seed: seed)
        let recovered = try LogHarness(disk.crash(using: &generator), harness.directory, afterCrashWith: 0)
        #expect(try recovered.offsets() == [0...0, 1...1])
    }

    @Test(arguments: UInt64(0)..<20)
    func aFailedWriteDoesNotComeBackWithASegmentThatRetentionWasDeleting(seed: UInt64) throws {
        try failSecondWrite()
        let later = harness.now + .milliseconds(30 * 86_400_000)
        try #require(harness.enforceRetention(now: later, highWatermark: 1) != nil)
        // The files of the deleted segment have not been renamed yet.
        try harness.append(Batch())

        var generator = SeededGenerator(seed: seed)
        let recovered = try LogHarness(disk.crash(using: &generator), harness.directory, afterCrashWith: 0)
        #expect(try recovered.offsets(from: 1) == [1...1])
    }

    @Test(arguments: 0..<12, UInt64(0)..<10)
    func aFailedWriteIsNotTakenForDamageAfterAnInterruptedDeletion(changes: Int, seed: UInt64) throws {
        try failSecondWrite()
        let later = harness.now + .milliseconds(30 * 86_400_000)
        let deletion = try #require(harness.enforceRetention(now: later, highWatermark: 1))
        disk.cutPower(afterChanges: changes)
        try? deletion.rename()

        var generator = SeededGenerator(seed: seed)
        let crashed = disk.crash(using: &generator)
        // A torn index makes recovery read the whole segment.
        try crashed.open("\(harness.directory)/00000000000000000000.index", .replace).writeAll([0], at: 0)
        let recovered = try LogHarness(crashed, harness.directory, afterCrashWith: 1)
        #expect(!recovered.events.contains { if case .damaged = $0 { true } else { false } })
        #expect(recovered.log.logEndOffset == 1)
    }

    @Test(arguments: UInt64(0)..<20)
    func aFailedWriteDoesNotComeBackAfterARollAndARecovery(seed: UInt64) throws {
        try failSecondWrite()
        try harness.append(Batch(valueSize: 12_000).bytes, sync: false)
        try #require(harness.log.segmentCount == 2)
        try restartWithFullDisk()
        try harness.append(Batch())

        var generator = SeededGenerator(seed: seed)
        let recovered = try LogHarness(disk.crash(using: &generator), harness.directory, afterCrashWith: 1)
        #expect(try recovered.offsets() == [0...0, 1...1, 2...2])
    }

    /// While small files wait for space, retention may delete a rolled segment before the sync that seals it.
    @Test(arguments: [false, true], UInt64(0)..<20)
    func aFailedWriteDoesNotComeBackWithARolledSegmentThatRetentionWasDeleting(deletes: Bool, seed: UInt64) throws {
        harness.configuration.segmentBytes = 16_384
        try harness.reopen()
        try harness.append(Batch(valueSize: 5_000).bytes, sync: false)
        try restartWithFullDisk()
        // This fits into the last page, and opens the segment's file.
        try harness.append(Batch())
        try disk.volume(of: harness.directory).sync()
        #expect(throws: FileError.self) { try harness.append(Batch(valueSize: 10_000)) }
        disk.capacity = nil
        try harness.append(Batch(valueSize: 12_000).bytes, sync: false)
        let later = harness.now + .milliseconds(30 * 86_400_000)
        if deletes { try #require(harness.enforceRetention(now: later, highWatermark: 2) != nil) }
        try harness.log.syncDue(now: harness.now)
        try #require(harness.log.acknowledgeableOffset == 3)

        var generator = SeededGenerator(seed: seed)
        let recovered = try LogHarness(disk.crash(using: &generator), harness.directory, afterCrashWith: 0)
        #expect(try recovered.offsets(from: 2) == [2...2])
    }

    @Test func noIntactBatchIsCutWithoutACopy() throws {
        try writeWithoutSync(count: 3)
        var content = try harness.content(firstLog)
        content[100] ^= 1
        try harness.replace(firstLog, with: content)
        #expect(throws: FileError.self) { try restartWithFullDisk() }
        #expect(try harness.content(firstLog) == content)
    }
}
