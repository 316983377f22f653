import MartletBytes
import MartletFiles
import MartletLogModels
import MartletLogStorage
import MartletSimulatedDisk
import Testing

/// The end that is read from a log's files is the one that its recovery finds.
@Suite struct LogEndTests {
    /// Forty batches of two records in several segments, ten in each leader epoch from 0 to 3.
    private func filled() throws -> (harness: LogHarness, segments: [String]) {
        let harness = try LogHarness(SimulatedFileSystem(), "/t-0", configuration: .small)
        for index in 0..<40 as Range<Int32> {
            try harness.append(Batch(count: 2, valueSize: 150), leaderEpoch: index / 10)
        }
        return (harness, try harness.fileSystem.list("/t-0").filter { $0.hasSuffix(".log") })
    }

    private func end(_ harness: LogHarness, _ recoveryPoint: Int64?) throws -> LogEnd {
        try LogEnd(of: "/t-0", recoveryPoint: recoveryPoint, harness.fileSystem)
    }

    @Test(arguments: [nil, 0, 30, 80] as [Int64?]) func anIntactLogHasAllItsEpochs(recoveryPoint: Int64?) throws {
        let end = try end(filled().harness, recoveryPoint)
        #expect(end.offset == 80)
        #expect(end.epochs.map(\.epoch) == [0, 1, 2, 3] && end.epochs.map(\.startOffset) == [0, 20, 40, 60])
    }

    @Test(arguments: [0, 1, 2, 3], [0, 80] as [Int64])
    func damageEndsTheLogOnlyBehindTheRecoveryPoint(segment: Int, recoveryPoint: Int64) throws {
        let (harness, segments) = try filled()
        var bytes = try harness.content(segments[segment])
        for position in 400..<900 { bytes[position] = 0 }
        try harness.replace(segments[segment], with: bytes)
        let end = try end(harness, recoveryPoint)
        try harness.reopen(cleanly: false, recoveryPoint: recoveryPoint)
        #expect(end.offset == harness.log.logEndOffset && (end.offset == 80) == (recoveryPoint == 80))
        #expect(end.epochs.last?.epoch == LeaderEpoch(Int32((end.offset - 1) / 20)))
    }

    @Test func segmentsBehindLostBatchesDoNotCount() throws {
        let (harness, segments) = try filled()
        try harness.replace(segments[1], with: [])
        let end = try end(harness, 0)
        try harness.reopen(cleanly: false, recoveryPoint: 0)
        #expect(end.offset == harness.log.logEndOffset && end.offset < 80)
    }

    @Test func aLogThatWasCutBetweenTwoBatchesEndsEarly() throws {
        let (harness, segments) = try filled()
        let endsEarly = { try LogEnd.isBefore(80, in: "/t-0", harness.fileSystem) }
        let last = segments[segments.count - 1]
        let bytes = try harness.content(last)
        let batchCount = (80 - (Int(last.prefix(20)) ?? 0)) / 2
        #expect(try !endsEarly())
        try harness.replace(last, with: bytes.dropLast(bytes.count / batchCount))
        #expect(try endsEarly())
        // A part of a batch is damage, whose offsets recovery keeps.
        try harness.replace(last, with: bytes.dropLast(10))
        #expect(try !endsEarly())
        try harness.fileSystem.removeFile(harness.path(last))
        #expect(try endsEarly())
    }

    @Test func aLogWithoutRecordsHasNoEpoch() throws {
        let (harness, segments) = try filled()
        for name in segments { try harness.fileSystem.removeFile(harness.path(name)) }
        #expect(try end(harness, nil).offset == 0)
        try harness.replace("00000000000000000080.log", with: [])
        #expect(try end(harness, 80).offset == 80 && end(harness, 80).epochs.isEmpty)
    }
}
