import MartletFiles
import MartletLogModels
import MartletLogStorage
import MartletRecords
import MartletSimulatedDisk
import Testing

/// Two compacted replicas, whose first batch has offset 5 and a gap on each side.
@Suite struct ChangedOffsetTests {
    let damaged: LogHarness
    let intact: LogHarness

    init() throws {
        damaged = try LogHarness(SimulatedFileSystem(), "/t-0", configuration: .compacted)
        intact = try LogHarness(SimulatedFileSystem(), "/t-0", configuration: .compacted)
        for harness in [damaged, intact] {
            for offset in 0..<10 { try harness.append([Keyed(offset == 5 ? "rare" : "frequent", "\(offset)")]) }
            try harness.roll()
            try harness.compact()
        }
        try #require(try intact.records().map(\.offset) == [5, 9])
    }

    private func moveFirstBatch(to offset: UInt8) throws {
        var bytes = try damaged.content(firstLog)
        bytes[7] = offset
        try damaged.replace(firstLog, with: bytes)
        try damaged.reopen()
    }

    @Test(arguments: [4, 7] as [UInt8]) func aReaderStopsUntilTheRepair(offset: UInt8) throws {
        try moveFirstBatch(to: offset)
        if case .bytes = damaged.read(from: 5) { Issue.record("the read went on") }
        #expect(damaged.log.corruptOffsets == [0..<9])
        try damaged.repair(from: intact)
        #expect(try damaged.records() == intact.records())
    }

    @Test func theSyncAfterACompactionStoresTheChecksums() throws {
        try damaged.log.syncDue(now: damaged.now)
        try damaged.fileSystem.open(damaged.path(firstLog), .readWrite).writeAll([UInt8(4)], at: 7)
        try damaged.reopen(cleanly: false, recoveryPoint: damaged.log.logEndOffset)
        _ = damaged.read(from: 5)
        #expect(damaged.log.corruptOffsets == [0..<9])
    }

    @Test(arguments: ["offset-gaps", "offset-checksums"])
    func aReplicatedGapAboveTheRecoveryPointIsNoDamage(lostFile: String) throws {
        let recoveryPoint = intact.log.logEndOffset
        try intact.append(Batch())
        var batch = Batch().bytes
        try batch.withUnsafeMutableBytes {
            try MutableRecordBatchView($0).assign(baseOffset: 100, partitionLeaderEpoch: 0)
        }
        try #require(try intact.append(batch, origin: .replication).baseOffset == 100)
        try intact.fileSystem.removeFile(intact.path(lostFile))
        try intact.reopen(cleanly: false, recoveryPoint: recoveryPoint)
        #expect(try intact.served().batches.last == 100...100)
    }

    @Test(arguments: 32..<63) func aLastBatchThatNoIndexReachesIsDamaged(raisedBit: Int) throws {
        let before = try damaged.served()
        try damaged.append(Batch())
        let activeLog = try #require(try damaged.names(".log").last)
        var bytes = try damaged.content(activeLog)
        let position = bytes.count - Batch().bytes.count
        bytes[position + 7 - raisedBit / 8] |= 1 << UInt8(raisedBit % 8)
        try damaged.replace(activeLog, with: bytes)
        try damaged.reopen(cleanly: false, recoveryPoint: before.end + 1)
        #expect(try damaged.served() == ServedLog(start: 0, end: before.end + 1, batches: before.batches))
    }

    @Test func theScrubberFindsIt() throws {
        try moveFirstBatch(to: 4)
        let scrub = damaged.log.scrub(.batches(damaged.log.storedSlices[0], digestOffsets: damaged.log.storedOffsets))
        #expect(try scrub.run().get().damagedOffsets == [0..<9])
    }

    @Test func compactionDoesNotCopyIt() throws {
        try moveFirstBatch(to: 4)
        try damaged.roll()
        #expect(throws: CompactionError.self) { try damaged.compact() }
    }
}
