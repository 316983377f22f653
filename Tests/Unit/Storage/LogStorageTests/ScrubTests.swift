import MartletBytes
import MartletClocks
import MartletFiles
import MartletLogModels
import MartletLogStorage
import MartletRecords
import MartletSimulatedDisk
import MartletTestSupport
import Testing

extension LogHarness {
    /// Scrubs the whole log, in slices that end inside batches.
    @discardableResult
    func scrub(sliceOffsets: Int64 = 7) throws(ScrubFailure) -> LogDigest {
        var digest = LogDigest(of: log.storedOffsets)
        var offset = digest.offsets.lowerBound
        while offset < digest.offsets.upperBound {
            let slice = LogSlice(offsets: offset..<(offset + sliceOffsets), bytes: 500)
            let reading = try run(.batches(slice, digestOffsets: digest.offsets))
            digest.add(reading.digest)
            offset = reading.endOffset
        }
        _ = try run(.derivedFiles)
        return digest
    }

    private func run(_ target: ScrubTarget) throws(ScrubFailure) -> ScrubReading {
        let scrub = log.scrub(target)
        return try log.finish(scrub, outcome: scrub.run()).get()
    }

    fileprivate func findBadFile() -> String? {
        do {
            try scrub()
        } catch {
            if case .badFile(let name, _) = error { return name }
        }
        return nil
    }

    fileprivate func flipBit(at position: Int, in name: String) throws {
        var bytes = try content(name)
        bytes[position] ^= 1
        try replace(name, with: bytes)
    }
}

/// An open log is compared with its files.
@Suite struct ScrubTests {
    private func makeLog(
        on disk: any FileSystem = SimulatedFileSystem(), configuration: LogConfiguration = .small, oddBatch: Int? = nil
    ) throws -> LogHarness {
        let harness = try LogHarness(disk, "/t-0", configuration: configuration)
        for index in 0..<50 {
            let batch = Batch(
                count: 2, timestamp: harness.now.timestamp + Int64(index), valueSize: 60,
                fill: index == oddBatch ? 1 : 2)
            try harness.append(batch, leaderEpoch: Int32(index / 20))
        }
        return harness
    }

    @Test func aDigestDependsOnlyOnTheBatches() throws {
        let digest = try makeLog().scrub()
        #expect(digest.sum(of: 0..<100) != nil)
        #expect(try makeLog(configuration: LogConfiguration()).scrub(sliceOffsets: 1_000) == digest)
        let other = try makeLog(oddBatch: 5).scrub()
        #expect(digest.ranges.filter { digest.sum(of: $0) != other.sum(of: $0) } == [10..<12])
    }

    /// The base offset, the length, the leader epoch, the checksum, the last offset and a record.
    @Test(arguments: [0, 7, 11, 15, 18, 26, 100], [0, 2, 3, 18])
    func aFlippedBitIsDamage(byte: Int, batch: Int) throws {
        let harness = try makeLog()
        let positions = try harness.content(firstLog).withUnsafeBytes(batchPositions)
        try harness.flipBit(at: positions[batch] + byte, in: firstLog)
        let offsets = Int64(2 * batch)..<Int64(2 * batch + 2)
        for _ in 0..<2 {
            #expect(try harness.scrub().sum(of: offsets) == nil)
            #expect(harness.log.corruptOffsets == [offsets])
        }
    }

    @Test func aGapInAnUncompactedLogIsDamage() throws {
        var configuration = LogConfiguration.small
        configuration.indexIntervalBytes = 1 << 20
        let harness = try makeLog(configuration: configuration)
        var bytes = try harness.content(firstLog)
        let positions = try bytes.withUnsafeBytes(batchPositions)
        bytes.removeSubrange(positions[3]..<positions[4])
        try harness.replace(firstLog, with: bytes)
        try harness.reopen()
        try harness.scrub(sliceOffsets: 2)
        #expect(harness.log.corruptOffsets.map(\.lowerBound) == [6])
    }

    @Test(arguments: [".log", ".index", ".timeindex", ".snapshot", ".txnindex", "leader-epoch-checkpoint"])
    func aFileThatChangesWhileItIsOpenIsFound(suffix: String) throws {
        let harness = try makeLog()
        try harness.append(Batch(producer: (7, 0, 0), isTransactional: true), leaderEpoch: 2)
        let marker = EndTransactionMarker(.abort, coordinatorEpoch: 0).batch(
            producerId: 7, producerEpoch: 0, timestamp: 1)
        try harness.append(marker.all.bytes, leaderEpoch: 2, origin: .coordinator)
        try harness.reopen()
        _ = try harness.offsets()
        try harness.scrub()
        let name = try #require(try harness.names(suffix).first)
        let whole = try harness.content(name)
        try harness.fileSystem.removeFile(harness.path(name))
        #expect(harness.findBadFile() == name)
        for count in [0, whole.count / 2] {
            try harness.replace(name, with: Array(whole.prefix(count)))
            #expect(harness.findBadFile() == name)
        }
        guard suffix != ".log" else { return }
        for position in whole.indices {
            try harness.replace(name, with: whole)
            try harness.flipBit(at: position, in: name)
            #expect(harness.findBadFile() == name, "byte \(position)")
        }
        #expect(harness.log.corruptOffsets.isEmpty)
    }

    @Test func olderLeaderEpochsAreFound() throws {
        let harness = try makeLog()
        let name = "leader-epoch-checkpoint"
        let older = try harness.content(name)
        try harness.append(Batch(), leaderEpoch: 9)
        try harness.replace(name, with: older)
        #expect(harness.findBadFile() == name)
    }

    @Test func compactionIsNoDamage() throws {
        var configuration = LogConfiguration.small
        configuration.cleanupPolicy = [.compact]
        let harness = try LogHarness(SimulatedFileSystem(), "/t-0", configuration: configuration)
        for index in 0..<60 { try harness.append([Keyed("a\(index % 40)", "v"), Keyed("b\(index % 50)", "v")]) }
        try harness.roll()
        let before = try harness.scrub()
        let overtaken = harness.log.scrub(.batches(LogSlice(offsets: 0..<9, bytes: 500), digestOffsets: 0..<9))
        try harness.compact()
        #expect(throws: ScrubFailure.busy) { try harness.log.finish(overtaken, outcome: overtaken.run()).get() }
        let after = try harness.scrub()
        #expect(harness.log.corruptOffsets.isEmpty)
        let comparable = after.ranges.filter { after.sum(of: $0) != nil }
        #expect(comparable.first?.lowerBound == 40)
        #expect(comparable.map(after.sum) == comparable.map(before.sum))

        // This log has another policy, and knows no cleaner's checkpoint.
        _ = try harness.log.close()?.perform()
        let reopened = try LogHarness(harness.fileSystem, harness.directory, configuration: .small)
        #expect(try reopened.scrub() == after)
        #expect(reopened.log.corruptOffsets.isEmpty)
    }

    @Test func gapsFromBeforeAnUpgradeAreNoDamage() throws {
        let old = try LogHarness(SimulatedFileSystem(), "/t-0", configuration: .compacted)
        for index in 0..<60 { try old.append([Keyed("\(index % 40)", "v")]) }
        try old.roll()
        try old.compact()
        for name in ["offset-gaps", "compacted-segments"] { try old.fileSystem.removeFile(old.path(name)) }
        var recovered = try LogRecovery.recover(
            directory: old.directory, fileSystem: old.fileSystem, configuration: .small, wasCleanShutdown: false,
            recoveryPoint: old.log.logEndOffset, logStartOffset: nil, now: old.now)
        try recovered.markUpgraded()

        let upgraded = try LogHarness(old.fileSystem, old.directory, configuration: .small)
        try upgraded.scrub()
        #expect(upgraded.log.corruptOffsets.isEmpty && upgraded.log.isCompacted)
        try upgraded.reopen()
        #expect(upgraded.log.isCompacted)
    }

    @Test func aBadSectorIsDamageButAFailedDiskIsNot() throws {
        let disk = SimulatedFileSystem()
        let harness = try makeLog(on: disk, configuration: LogConfiguration())
        let scrub = harness.log.scrub(.batches(harness.log.storedSlices[0], digestOffsets: 0..<100))
        // The large read fails, and then that of its first block.
        disk.withFaults { $0.script(.read, on: ".log", .broken, times: 2) }
        #expect(try scrub.run().get().damagedOffsets.map(\.lowerBound) == [0])
        disk.withFaults { $0.script(.read, on: ".log", .broken, times: 100) }
        #expect(throws: ScrubFailure.self) { try scrub.run().get() }
    }

    @Test func outvotedOffsetsAreMarkedAsWholeBatches() throws {
        let harness = try makeLog()
        harness.settle(harness.log.markDamaged([37..<43]))
        #expect(harness.log.corruptOffsets == [36..<38, 38..<44])
    }

    @Test func aCopyThatIsDamagedDuringAMoveIsMadeAgain() throws {
        let harness = try makeLog()
        let disk = harness.fileSystem
        let names = try harness.names(".log")
        var copy = FutureLog(of: harness.directory, to: "/copy", disk)
        _ = try copy.pass(to: harness.log.copyPosition)
        try disk.removeFile("/copy/\(names[0])")
        try disk.open("/copy/\(names[1])", .readWrite).truncate(to: 100)
        try disk.open("/copy/\(names[2])", .readWrite).writeAll([0xFF] as [UInt8], at: 100)
        while !copy.isVerified { copy.verifyNextSegment() }
        try copy.finish()
        for name in names { #expect(try disk.readAll("/copy/\(name)") == harness.content(name)) }
    }

    @Test func aMoveToAnotherDirectoryKeepsCutFiles() throws {
        let harness = try makeLog()
        try harness.replace("00000000000000000007.cut", with: [1])
        var copy = FutureLog(of: harness.directory, to: "/copy", harness.fileSystem)
        try copy.finish()
        #expect(try harness.fileSystem.list("/copy").contains("00000000000000000007.cut"))
    }
}
