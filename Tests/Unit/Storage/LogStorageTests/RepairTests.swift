import MartletBytes
import MartletFiles
import MartletLogModels
import MartletLogStorage
import MartletRecords
import MartletSimulatedDisk
import MartletTestSupport
import Testing

/// Damaged batches that are replaced by those of another replica.
@Suite struct RepairTests {
    private static let firstSegment = "00000000000000000000.log"

    let disk = SimulatedFileSystem()
    let damaged: LogHarness
    let good: LogHarness

    init() throws {
        damaged = try LogHarness(disk, "/t-0", configuration: .small)
        good = try LogHarness(SimulatedFileSystem(), "/t-0", configuration: .small)
        try disk.syncDirectory("/")
        for harness in [damaged, good] {
            for index in 0..<60 {
                try harness.append(
                    Batch(count: 2, valueSize: 60, producer: (Int64(index), 0, 0)), leaderEpoch: Int32(index / 20))
            }
        }
    }

    /// Overwrites the end of a segment with zeros, and has the log find that.
    private func damage(lastBytes count: Int) throws -> SegmentRepair {
        let file = try disk.open(damaged.path(RepairTests.firstSegment), .readWrite)
        try file.writeAll([UInt8](repeating: 0, count: count), at: try file.size() - Int64(count))
        try file.sync()
        damaged.log.forgetVerification()
        _ = damaged.read(from: 0)
        return try damaged.beginRepair()
    }

    private func batch(at offset: Int64) throws -> [UInt8] { try good.bytes(from: offset, maximumBytes: 1) }

    private func take(_ bytes: [UInt8], into repair: inout SegmentRepair) throws -> SegmentRepair.Progress {
        try bytes.withUnsafeBytes { try repair.store($0) }
    }

    @Test func theSegmentIsWhatItWasBefore() throws {
        _ = try damage(lastBytes: 500)
        #expect(damaged.log.corruptOffsets[0].count > 2)
        try damaged.repair(from: good)
        #expect(try damaged.content(RepairTests.firstSegment) == good.content(RepairTests.firstSegment))
        #expect(try damaged.offsets() == good.offsets())
        #expect(damaged.log.corruptOffsets.isEmpty && damaged.log.activeProducers == good.log.activeProducers)
    }

    @Test func otherDamageStaysKnown() throws {
        damaged.settle(damaged.log.markDamaged([2..<4, 8..<10, 70..<72]))
        try damaged.repair(from: good)
        #expect(damaged.log.corruptOffsets == [8..<10, 70..<72])
        try damaged.apply(.rebuild(from: 0))
        #expect(damaged.log.corruptOffsets == [8..<10, 70..<72])
    }

    @Test func damageStaysKnownAfterATruncationBehindIt() throws {
        damaged.settle(damaged.log.markDamaged([2..<4]))
        try damaged.truncate(to: 118)
        #expect(damaged.log.corruptOffsets == [2..<4])
        if case .bytes = damaged.read(from: 2) { Issue.record("the damaged batch is served") }
    }

    @Test func aSecondBadSectorInTheFileDoesNotPreventARepair() throws {
        let disk = SimulatedFileSystem()
        let damaged = try LogHarness(disk, "/t-0", configuration: LogConfiguration())
        let good = try LogHarness(SimulatedFileSystem(), "/t-0", configuration: LogConfiguration())
        for harness in [damaged, good] {
            for _ in 0..<100 { try harness.append(Batch(count: 2, valueSize: 60)) }
        }
        damaged.settle(damaged.log.markDamaged([180..<182]))
        // The large read fails, and then that of its first block.
        disk.withFaults { $0.script(.read, on: ".log", .broken, times: 2) }
        try damaged.repair(from: good)
        #expect(damaged.log.corruptOffsets.map(\.lowerBound) == [0])
        try damaged.repair(from: good)
        #expect(try damaged.content(RepairTests.firstSegment) == good.content(RepairTests.firstSegment))
    }

    @Test func batchesThatThisLogNeverHadAreRefused() throws {
        var repair = try damage(lastBytes: 500)
        let right = try batch(at: repair.nextOffset)
        var (ofAnotherEpoch, damagedToo) = (right, right)
        ofAnotherEpoch[15] += 2
        damagedToo[70] ^= 1
        let (earlier, later) = (try batch(at: repair.nextOffset - 1), try batch(at: repair.nextOffset + 2))
        for wrong in [[], Array(right.dropLast()), ofAnotherEpoch, damagedToo, earlier, later] {
            let progress = try take(wrong, into: &repair)
            #expect(progress == .failed)
        }
    }

    @Test func aLoweredEpochOfTheSecondBatchIsRepairedWithoutTheFileOfTheEpochs() throws {
        let disk = SimulatedFileSystem()
        let damaged = try LogHarness(disk, "/t-0", configuration: .small)
        let good = try LogHarness(SimulatedFileSystem(), "/t-0", configuration: .small)
        for harness in [damaged, good] {
            for _ in 0..<5 { try harness.append(Batch(count: 2, valueSize: 60), leaderEpoch: 1) }
        }
        let secondBatchPosition = Int64(try good.bytes(from: 0, maximumBytes: 1).count)
        try damaged.reopen()
        let file = try disk.open(damaged.path(RepairTests.firstSegment), .readWrite)
        // The last byte of the leader epoch.
        try file.writeAll([0], at: secondBatchPosition + 15)
        try disk.removeFile(damaged.path("leader-epoch-checkpoint"))
        damaged.log = Log(
            try LogRecovery.recover(
                directory: "/t-0", fileSystem: disk, configuration: .small, wasCleanShutdown: false, recoveryPoint: 10,
                logStartOffset: nil, now: good.now))

        // Recovery takes the first batch for the damaged one. Its repair shows that it is the second.
        for damage in [Int64(0)..<2, 2..<4] {
            _ = damaged.read(from: damage.lowerBound)
            #expect(damaged.log.corruptOffsets == [damage])
            try damaged.repair(from: good)
        }
        #expect(try damaged.content(RepairTests.firstSegment) == good.content(RepairTests.firstSegment))
    }

    @Test func whatTheOtherReplicaHasCompactedAwayIsNotMissed() throws {
        damaged.configuration.cleanupPolicy = .compact
        damaged.log.configure(damaged.configuration)
        _ = try damage(lastBytes: 500)
        let gone = damaged.log.corruptOffsets[0]
        try damaged.repair(sourceEnd: gone.upperBound) { try batch(at: gone.contains($0) ? gone.upperBound : $0) }
        try damaged.reopen(cleanly: false, recoveryPoint: 0)
        #expect(damaged.log.corruptOffsets.isEmpty)
        #expect(try damaged.offsets().filter { $0.count == 2 } == good.offsets().filter { !$0.overlaps(gone) })
    }

    @Test func aTruncationMakesARepairUseless() throws {
        var repair = try damage(lastBytes: 10)
        _ = try take(try batch(at: repair.nextOffset), into: &repair)
        try damaged.truncate(to: 2)
        #expect(damaged.log.beginRepair(.segments(repair), now: damaged.now) == nil)
    }

    @Test func aPowerLossAtAnyMomentLosesNothingMore() throws {
        var generator = SeededGenerator(seed: TestSettings.seed)
        for changes in 0... {
            let test = try RepairTests()
            _ = try test.damage(lastBytes: 500)
            let lost = test.damaged.log.corruptOffsets[0]
            test.disk.cutPower(afterChanges: changes)
            let isDone = (try? test.damaged.repair(from: good)) != nil
            let log = Log(
                try LogRecovery.recover(
                    directory: "/t-0", fileSystem: test.disk.crash(using: &generator), configuration: .small,
                    wasCleanShutdown: false, recoveryPoint: 120, logStartOffset: nil, now: good.now))
            test.damaged.log = log
            for offset in stride(from: Int64(0), to: 120, by: 2) {
                if case .corrupt(lost) = test.damaged.read(from: offset), !isDone { continue }
                #expect(
                    try test.damaged.bytes(from: offset, maximumBytes: 1) == batch(at: offset), "\(changes) changes")
            }
            if isDone { break }
        }
    }
}

extension LogHarness {
    func beginRepair() throws -> SegmentRepair {
        let offsets = try #require(log.corruptOffsets.first)
        return try #require(SegmentRepair(log, at: offsets.lowerBound))
    }

    func repair(from source: LogHarness) throws {
        try repair(sourceEnd: source.log.logEndOffset) { try source.bytes(from: $0, maximumBytes: 1) }
    }

    /// Repairs the first damaged range.
    func repair(sourceEnd: Int64, fetch: (Int64) throws -> [UInt8]) throws {
        var repair = try beginRepair()
        while true {
            let progress = try fetch(repair.nextOffset).withUnsafeBytes { try repair.store($0) }
            try #require(progress != .failed)
            if progress == .complete { return try apply(.segments(repair)) }
            if progress == .compactedDifferently {
                repair = try #require(repair.widened(upTo: sourceEnd, at: settle(log.cut(before: sourceEnd)), in: log))
            }
        }
    }

    func apply(_ repair: LogRepair) throws {
        let change = try #require(log.beginRepair(repair, now: now))
        try change.prepare()
        log.endTruncation(try change.perform())
    }
}
