import MartletBytes
import MartletFiles
import MartletLogModels
import MartletLogStorage
import MartletRecords
import MartletTestSupport
import Testing

struct RecordsEndTests {
    let directory: TemporaryDirectory
    let harness: LogHarness

    init() throws {
        directory = try TemporaryDirectory()
        harness = try LogHarness(RealFileSystem(), directory.path + "/t-0", configuration: .small)
    }

    private func write(_ count: Int, by producer: Int64) throws {
        try harness.append(Batch(count: count, producer: (producer, 0, 0), isTransactional: true))
    }

    private func end(_ producer: Int64, with outcome: EndTransactionMarker.Outcome) throws {
        let marker = EndTransactionMarker(outcome, coordinatorEpoch: 0)
        let batch = marker.batch(producerId: producer, producerEpoch: 0, timestamp: 5)
        try harness.append(batch.all.bytes, origin: .coordinator)
    }

    /// Replicates everything first, and searches if that is needed.
    private func recordsEnd() -> Int64 {
        let log = harness.log
        log.highWatermarkAdvanced(to: log.logEndOffset)
        if log.needsRecordsEndSearch(highWatermark: log.logEndOffset) {
            log.endRecordsEndSearch(harness.settle(log.beginRecordsEndSearch()))
        }
        return log.recordsEnd(highWatermark: log.logEndOffset)
    }

    @Test func markersAndAbortedRecordsAreLeftOut() throws {
        try write(3, by: 1)
        try end(1, with: .commit)
        #expect(recordsEnd() == 3)
        try write(2, by: 2)
        #expect(recordsEnd() == 6, "an open transaction may be committed")
        try end(2, with: .abort)
        #expect(recordsEnd() == 3)
        try harness.append(Batch(count: 1))
        #expect(recordsEnd() == 8)
        #expect(harness.log.emptyOffsets(highWatermark: 8) == [3..<7])
    }

    @Test(arguments: [true, false]) func interleavedTransactionsEndAtTheCommittedOne(commitsFirst: Bool) throws {
        try write(2, by: 1)
        try write(2, by: 2)
        try end(2, with: commitsFirst ? .abort : .commit)
        try end(1, with: commitsFirst ? .commit : .abort)
        #expect(recordsEnd() == (commitsFirst ? 2 : 4))
    }

    @Test(arguments: [true, false]) func aReopenedLogFindsItsLastRecordInAnEarlierSegment(cleanly: Bool) throws {
        try harness.append(Batch(count: 5))
        for producer in 1...Int64(60) {
            try write(1, by: producer)
            try end(producer, with: .abort)
        }
        try harness.reopen(cleanly: cleanly)
        #expect(recordsEnd() == 5)
    }

    @Test func aLogWhoseRecordsAreDeletedHasNone() throws {
        try write(3, by: 1)
        try end(1, with: .commit)
        #expect(recordsEnd() == 3)
        _ = harness.log.deleteRecords(before: 3)
        #expect(recordsEnd() == 0)
    }
}
