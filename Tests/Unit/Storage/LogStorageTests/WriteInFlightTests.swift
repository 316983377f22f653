import MartletBytes
import MartletClocks
import MartletFiles
import MartletLogModels
import MartletLogStorage
import MartletRecords
import MartletSimulatedDisk
import Testing

/// What may happen to a log between the start and the end of a write, as on a slow disk.
@Suite struct WriteInFlightTests {
    private let disk = SimulatedFileSystem()
    private let harness: LogHarness
    private let full = FileError("write", "/t-0", code: 28)
    private var log: Log { harness.log }

    init() throws { harness = try LogHarness(disk, "/t-0", configuration: .compacted) }

    private func stage(_ batch: [UInt8], origin: AppendOrigin = .client) {
        var batch = batch
        batch.withUnsafeMutableBytes { bytes in
            #expect(log.append(bytes, leaderEpoch: 0, now: harness.now, origin: origin).error == nil)
            log.keepStaged()
        }
    }

    /// Stages a batch that does not fit into the active segment.
    private func stageRoll() {
        let count = log.segmentCount
        stage(keyedBatch([Keyed("large", String(repeating: "x", count: 4000))], KeyedOptions()))
        #expect(log.segmentCount == count + 1)
    }

    private func complete(_ write: OwnedLogWrite?) throws {
        let result = try #require(write).perform()
        log.writeCompleted(result, now: harness.now)
    }

    @Test func aSegmentIsNotCompactedWhileItsRollMayBeReverted() throws {
        for value in ["1", "2"] { try harness.append([Keyed("a", value)]) }
        stageRoll()
        _ = log.takeOwnedWrite()
        #expect(harness.need.dirtyBytes == 0)
        #expect(try harness.compact() == nil)
        log.writeFailed(full)
        try harness.append([Keyed("b", "3")])
        try harness.roll()
        #expect(try harness.compact() != nil)
        #expect(try harness.records().map(\.value) == ["2", "3"])
    }

    @Test func aWriteStoresOnlyTheIndexEntriesOfItsOwnBatches() throws {
        var options = KeyedOptions()
        (options.producer, options.isTransactional) = ((7, 0, 0), true)
        try harness.append([Keyed("a", "aborted")], options)
        let marker = EndTransactionMarker(.abort, coordinatorEpoch: 0)
        stage(
            marker.batch(producerId: 7, producerEpoch: 0, timestamp: harness.now.timestamp + 1).all.bytes,
            origin: .coordinator)
        stageRoll()
        try complete(log.takeOwnedWrite())
        #expect(try harness.content(firstTimeIndex).isEmpty)
        _ = log.takeOwnedWrite()
        #expect(log.writeFailed(full).revertedTo == 2)
        try harness.append([Keyed("b", "1")])
        try harness.reopen()
        #expect(log.abortedTransactions(from: 0, to: 3).map(\.producerID) == [7])
        #expect(try harness.offsets() == [0...0, 1...1, 2...2])
    }

    @Test func aLogIsRetiredWhileAFailingWriteHasARollBehindIt() throws {
        for _ in 0..<5 { try harness.append([Keyed("a", String(repeating: "x", count: 400))]) }
        stage(keyedBatch([Keyed("b", "1")], KeyedOptions()))
        _ = log.takeOwnedWrite()
        stageRoll()
        log.retire()
        #expect(log.writeFailed(full).revertedTo == 5)
        #expect(log.segmentCount == 1)
    }

    @Test func retentionDeletesSealedSegmentsAndLeavesTheOneThatIsWritten() throws {
        var configuration = LogConfiguration.small
        configuration.retentionBytes = 0
        log.configure(configuration)
        try harness.roll()
        let end = log.logEndOffset
        stageRoll()
        let write = log.takeOwnedWrite()
        let deletion = try #require(log.enforceRetention(now: harness.now, highWatermark: end))
        #expect(deletion.segments.map(\.nextOffset) == [end - 1])
        try deletion.rename()
        try complete(write)
        try log.syncDue(now: harness.now)
        try harness.reopen()
        #expect(try harness.offsets(from: end - 1) == [end - 1...end - 1, end...end])
    }

    @Test func aCopyTakesOnlyWhatIsWritten() throws {
        try harness.append([Keyed("a", String(repeating: "x", count: 400))])
        let written = log.copyPosition
        stageRoll()
        #expect(log.copyPosition == written)
    }
}
