import MartletBytes
import MartletFiles
import MartletLogModels
import MartletLogStorage
import MartletRecords
import MartletSimulatedDisk
import MartletTestSupport
import Testing

/// Two replicas that have copied batches with gaps between them, and have compacted nothing.
///
/// All batches have the same content. So a checksum that has outlived its batches would take an intact one for moved.
@Suite struct CopiedGapTests {
    enum Event: CaseIterable {
        case nothing, roll, stop, truncation, rebuild, move, crash, lossOfChecksums
    }

    let replica: LogHarness
    let intact: LogHarness

    init() throws {
        replica = try LogHarness(SimulatedFileSystem(), "/t-0", configuration: .small)
        intact = try LogHarness(SimulatedFileSystem(), "/t-0", configuration: .small)
        for harness in [replica, intact] { try harness.copyBatches(at: [0, 1, 5, 9, 13, 17]) }
    }

    private func undergo(_ event: Event) throws -> LogHarness {
        switch event {
        case .nothing: break
        case .roll: try replica.roll()
        case .stop: try replica.reopen()
        case .truncation: try replica.truncate(to: 17)
        case .rebuild: try replica.apply(.rebuild(from: 0))
        case .move:
            _ = try replica.log.close()?.perform()
            var copy = FutureLog(of: replica.directory, to: "/moved", replica.fileSystem)
            try copy.finish()
            return try LogHarness(replica.fileSystem, "/moved", configuration: .small)
        case .crash: try replica.reopen(cleanly: false, recoveryPoint: replica.log.logEndOffset)
        case .lossOfChecksums:
            _ = try replica.log.close()?.perform()
            try replica.fileSystem.removeFile(replica.path("offset-checksums"))
            try replica.reopen(closing: false)
        }
        return replica
    }

    @Test(arguments: Event.allCases, [1, 5, 9] as [Int64])
    func aChangeAfterAnEventIsFound(event: Event, offset: Int64) throws {
        let harness = try undergo(event)
        #expect(harness.findDamage().isEmpty)
        try harness.moveBatch(from: offset, to: offset + 1)
        #expect(harness.findDamage().map(\.upperBound) == [offset + 4])
    }

    @Test(arguments: [Event.roll, .stop, .truncation, .rebuild, .move])
    func aChangeBeforeAnEventIsFound(event: Event) throws {
        try replica.moveBatch(from: 9, to: 8)
        let harness = try undergo(event)
        try harness.reopen(cleanly: false, recoveryPoint: harness.log.logEndOffset)
        #expect(harness.findDamage() == [6..<13])
    }

    @Test func aRepairedSegmentIsProtectedAgain() throws {
        // The first repair ends the range with an empty batch at offset 12.
        for damage: Range<Int64> in [6..<13, 6..<12] {
            try replica.moveBatch(from: 9, to: 8)
            try replica.scrub()
            #expect(replica.log.corruptOffsets == [damage])
            try replica.repair(from: intact)
            #expect(replica.findDamage().isEmpty)
            #expect(try replica.records() == intact.records())
        }
    }

    @Test func aRepairReplacesChecksumsOfAChangedOffset() throws {
        try replica.moveBatch(from: 9, to: 8)
        _ = try undergo(.lossOfChecksums)
        replica.settle(replica.log.markDamaged([5..<14]))
        try replica.repair(from: intact)
        #expect(replica.findDamage().isEmpty)
    }

    @Test(arguments: [16, 18] as [Int64]) func theLogKeepsItsEndIfItsLastBatchMoves(offset: Int64) throws {
        try replica.moveBatch(from: 17, to: offset)
        for cleanly in [true, false, true] {
            try replica.reopen(cleanly: cleanly, recoveryPoint: 18)
            #expect(replica.log.logEndOffset == 18)
            #expect(replica.findDamage() == [14..<18])
        }
        try replica.repair(from: intact)
        #expect(try replica.offsets() == intact.offsets())
    }

    @Test func aBlockIsComparedWhileItGrows() throws {
        try replica.moveBatch(from: 9, to: 8)
        replica.log.forgetVerification()
        try replica.copyBatches(at: [20])
        var staged = Batch().bytes
        staged.withUnsafeMutableBytes { bytes in
            _ = replica.log.append(bytes, leaderEpoch: 0, now: replica.now)
            replica.log.keepStaged()
        }
        _ = replica.read(from: 9)
        #expect(replica.log.corruptOffsets == [6..<13])
    }

    @Test(arguments: [AppendOrigin.replication, .mirror])
    func theFirstGapProtectsABatchFromBeforeTheStart(origin: AppendOrigin) throws {
        let harness = try LogHarness(SimulatedFileSystem(), "/t-0", configuration: .small)
        try harness.copyBatches(at: [0, 1], origin: origin)
        try harness.reopen()
        #expect(try harness.names("offset-checksums").isEmpty)
        try harness.copyBatches(at: [5], origin: origin)
        try harness.moveBatch(from: 1, to: 3)
        #expect(harness.findDamage() == [1..<5])
    }

    @Test(arguments: UInt64(0)..<40, [true, false])
    func aFirstGapThatSurvivesAPowerLossIsNeverCut(seed: UInt64, isWrittenBack: Bool) throws {
        let disk = SimulatedFileSystem()
        let harness = try LogHarness(disk, "/t-0")
        try harness.copyBatches(at: [0, 1])
        try disk.volume(of: harness.directory).sync()
        try harness.copyBatches(at: [5], sync: false)
        // The kernel can write a file back at any time. That does not make the names in its directory durable.
        if isWrittenBack {
            for name in try harness.names(".log") { try disk.open(harness.path(name), .readWrite).sync() }
        }

        var generator = SeededGenerator(seed: seed)
        let crashedDisk = disk.crash(using: &generator)
        let withoutCheckpoint = try LogRecovery.recover(
            directory: harness.directory, fileSystem: crashedDisk, configuration: harness.configuration,
            wasCleanShutdown: false, recoveryPoint: nil, logStartOffset: nil, now: harness.now)
        let recoveredEnd = Log(withoutCheckpoint).logEndOffset
        if isWrittenBack { try #require(recoveredEnd == 6) }

        let withCheckpoint = try LogHarness(crashedDisk, harness.directory, afterCrashWith: 2)
        #expect(withCheckpoint.log.logEndOffset == recoveredEnd)
    }

    @Test func aTruncatedBatchMayReturnWithAnotherOffset() throws {
        try replica.reopen()
        try replica.truncate(to: 17)
        try replica.copyBatches(at: [14])
        try replica.reopen(cleanly: false, recoveryPoint: 15)
        #expect(replica.findDamage().isEmpty)
    }

    /// One history in ten has segments with several blocks.
    @Test func anyHistoryLeavesTheGapsProtectedAndRaisesNoFalseAlarm() throws {
        var generator = TestSettings.generator()
        for run in 0..<30 {
            let valueSize = run.isMultiple(of: 10) ? 200_000 : 200
            var configuration = LogConfiguration.small
            configuration.segmentBytes = numericCast(20 * valueSize)
            let harness = try LogHarness(SimulatedFileSystem(), "/t-0", configuration: configuration)
            var offsets: [Int64] = []
            for _ in 0..<50 {
                let end = harness.log.logEndOffset
                switch Int.random(in: 0..<12, using: &generator) {
                case 0: try harness.reopen()
                case 1: try harness.reopen(cleanly: false, recoveryPoint: .random(in: 0...end, using: &generator))
                case 2 where offsets.count > 3:
                    try harness.truncate(to: offsets[offsets.count - 3])
                    offsets.removeLast(3)
                default:
                    let offset = generator.chance(0.3) ? end + 2 : end
                    try harness.copyBatches(at: [offset], valueSize: valueSize)
                    offsets.append(offset)
                }
                try #require(harness.findDamage().isEmpty)
            }
            let beforeGaps = offsets.dropLast().filter { !offsets.contains($0 + 1) }
            guard let moved = beforeGaps.randomElement(using: &generator) else { continue }
            try harness.moveBatch(from: moved, to: moved + 1)
            #expect(harness.findDamage().contains { $0.contains(moved) }, "run \(run)")
        }
    }
}

extension LogHarness {
    fileprivate func copyBatches(
        at offsets: [Int64], valueSize: Int = 10, origin: AppendOrigin = .replication, sync: Bool = true
    ) throws {
        var bytes = Batch(valueSize: valueSize).bytes
        for offset in offsets {
            try bytes.withUnsafeMutableBytes {
                try MutableRecordBatchView($0).assign(baseOffset: offset, partitionLeaderEpoch: 0)
            }
            try #require(try append(bytes, origin: origin, sync: sync).baseOffset == offset)
        }
    }

    /// Changes the base offset of a batch in its file.
    fileprivate func moveBatch(from old: Int64, to new: Int64) throws {
        let oldBytes = withUnsafeBytes(of: old.bigEndian) { Array($0) }
        let newBytes = withUnsafeBytes(of: new.bigEndian) { Array($0) }
        for name in try names(".log") {
            let bytes = try content(name)
            for position in try bytes.withUnsafeBytes(batchPositions) where bytes[position...].starts(with: oldBytes) {
                try fileSystem.open(path(name), .readWrite).writeAll(newBytes, at: Int64(position))
            }
        }
    }

    /// Reads all segments, and returns the damaged ranges.
    fileprivate func findDamage() -> [Range<Int64>] {
        log.forgetVerification()
        for slice in log.storedSlices { _ = read(from: slice.offsets.lowerBound) }
        return log.corruptOffsets
    }
}
