import MartletBytes
import MartletFiles
import MartletLogModels
import MartletLogStorage
import MartletRecords
import MartletSimulatedDisk
import Testing

/// Batches that a follower appends as its leader has them.
@Suite struct FollowerAppendTests {
    let harness: LogHarness

    init() throws { harness = try LogHarness(SimulatedFileSystem(), "/t-0", configuration: .small) }

    /// A batch as it lies in the leader's log.
    private func batch(_ batch: Batch, at offset: Int64, epoch: Int32) throws -> [UInt8] {
        var bytes = batch.bytes
        try bytes.withUnsafeMutableBytes {
            try MutableRecordBatchView($0).assign(baseOffset: offset, partitionLeaderEpoch: epoch)
        }
        return bytes
    }

    private func follow(_ bytes: [UInt8], leaderEpoch: Int32 = 9) throws -> AppendOutcome {
        try harness.append(bytes, leaderEpoch: leaderEpoch, origin: .replication)
    }

    @Test func offsetsEpochsAndGapsStayAsTheyAre() throws {
        let places: [(offset: Int64, epoch: Int32)] = [(0, 1), (7, 1), (9, 4), (5000, 4), (5002, 6)]
        for place in places {
            let outcome = try follow(try batch(Batch(count: 2), at: place.offset, epoch: place.epoch))
            #expect(outcome.baseOffset == place.offset)
        }
        let all: [ClosedRange<Int64>] = places.map { $0.offset...$0.offset + 1 }
        #expect(try harness.offsets() == all)
        #expect(harness.log.offset(forLeaderEpoch: 4)?.endOffset == 5002)
        // Behind the recovery point recovery would take a gap for damage.
        for recoveryPoint in [Int64(0), 2, 9, 5004] {
            try harness.reopen(cleanly: false, recoveryPoint: recoveryPoint)
            #expect(try harness.offsets() == all)
        }
        try harness.reopen()
        #expect(try harness.offsets() == all)
    }

    /// A consumer at offset 0 would be told that it is out of range.
    @Test func aGapThatThisReplicaHasWidenedIsNoDeletionEither() throws {
        for offset in Int64(7)..<40 { _ = try follow(try batch(Batch(valueSize: 200), at: offset, epoch: 0)) }
        _ = try harness.compact()
        try #require(try harness.offsets().first?.lowerBound ?? 0 > 7)
        try harness.reopen(cleanly: false, recoveryPoint: 40, isStartKnown: false)
        #expect(harness.log.logStartOffset == 0)
    }

    @Test(arguments: [true, false]) func aGapBeforeTheFirstBatchIsNoDeletion(cleanly: Bool) throws {
        #expect(try follow(try batch(Batch(count: 2), at: 7, epoch: 1)).baseOffset == 7)
        try harness.reopen()
        try harness.reopen(cleanly: cleanly, recoveryPoint: 9, isStartKnown: false)
        #expect(harness.log.logStartOffset == 0)
        #expect(try harness.offsets() == [7...8])
    }

    @Test func whatCannotFollowIsRefused() throws {
        _ = try follow(try batch(Batch(count: 3), at: 10, epoch: 4))
        #expect(try follow(try batch(Batch(), at: 12, epoch: 4)).error == .outOfOrderOffset)
        #expect(try follow(try batch(Batch(), at: 13, epoch: 3)).error == .wrongLeaderEpoch)
        #expect(try follow(try batch(Batch(), at: 13, epoch: 10)).error == .wrongLeaderEpoch)
        #expect(try follow(try batch(Batch(), at: 1 << 40, epoch: 4)).error == .corruptMessage)
        #expect(try follow(try batch(Batch(), at: 13, epoch: 4)).baseOffset == 13)
    }

    @Test func anEmptyLogMayBeginInsideTheLeadersFirstBatch() throws {
        try harness.restart(at: 15)
        let first = try batch(Batch(count: 10), at: 10, epoch: 0)
        #expect(try follow(first).error == .beginsBeforeEmptyLog)
        try harness.restart(at: 10)
        #expect(try follow(first).baseOffset == 10)
        #expect(harness.log.deleteRecords(before: 15))
        #expect(harness.log.logStartOffset == 15 && harness.log.logEndOffset == 20)
    }

    @Test func deletedRecordsOfANewerEpochDemandARestart() throws {
        _ = try follow(try batch(Batch(count: 3), at: 0, epoch: 4))
        _ = try follow(try batch(Batch(count: 3), at: 3, epoch: 4))
        #expect(harness.log.deleteRecords(before: 3))
        try harness.truncate(to: 3)
        let ofUncleanLeader = try batch(Batch(), at: 3, epoch: 1)
        #expect(try follow(ofUncleanLeader).error == .divergesFromDeletedRecords)
        try harness.restart(at: 3)
        #expect(try follow(ofUncleanLeader).baseOffset == 3)
    }

    @Test func aBatchLargerThanASegmentHasOneOfItsOwn() throws {
        _ = try follow(try batch(Batch(), at: 0, epoch: 0))
        let large = try batch(Batch(valueSize: 9000), at: 1, epoch: 0)
        #expect(try follow(large).baseOffset == 1)
        _ = try follow(try batch(Batch(), at: 2, epoch: 0))
        #expect(harness.log.segmentCount == 3)
        #expect(try harness.bytes(from: 1, maximumBytes: 1) == large)
    }

    @Test func producersAndTransactionsAreKnown() throws {
        let data = Batch(count: 2, producer: (5, 1, 0), isTransactional: true)
        _ = try follow(try batch(data, at: 0, epoch: 0))
        #expect(harness.log.lastStableOffset(highWatermark: 2) == 0)
        var marker = EndTransactionMarker(.abort, coordinatorEpoch: 3)
            .batch(producerId: 5, producerEpoch: 1, timestamp: 1_700_000_000_000).all.bytes
        try marker.withUnsafeMutableBytes {
            try MutableRecordBatchView($0).assign(baseOffset: 2, partitionLeaderEpoch: 0)
        }
        _ = try follow(marker)
        #expect(harness.log.abortedTransactions(from: 0, to: 3).map(\.firstOffset) == [0])
        #expect(harness.log.activeProducers.first?.coordinatorEpoch == 3)
        // A new leader knows what its producers sent to the old one.
        guard case .duplicate(let known) = try harness.append(data) else {
            Issue.record("a batch that was replicated is not recognised")
            return
        }
        #expect(known.baseOffset == 0)
    }
}
