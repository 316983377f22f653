import MartletBytes
import MartletClocks
import MartletFiles
import MartletLogModels
import MartletLogStorage
import MartletModelSupport
import MartletRecords
import MartletSimulatedDisk
import MartletTestSupport
import Testing

struct MissingTimestampTests {
    private static let hour: Int64 = 3_600_000
    /// The timestamps of a segment's batches. Those that have one are from 1970.
    private static let segments: [[Int64]] = [[-1, -1], [5, -1], [5, -1, 6]]

    let directory: TemporaryDirectory
    let harness: LogHarness

    /// The log's segment was created long before the test begins. The harness then takes the file system's time.
    init() throws {
        directory = try TemporaryDirectory()
        var configuration = LogConfiguration()
        configuration.retentionMs = Self.hour
        configuration.segmentMs = .max
        harness = try LogHarness(RealFileSystem(), directory.path + "/t-0", configuration: configuration)
        harness.now.timestamp = try #require(try harness.fileSystem.status(harness.directory)).modified
    }

    /// Each batch gets an index entry, so that a recovery reads only the last one.
    private func append(_ timestamps: [Int64], thenReopening reopens: Bool) throws {
        for timestamp in timestamps { try harness.append(Batch(timestamp: timestamp, valueSize: 5_000)) }
        if reopens { try harness.reopen() }
    }

    private func expires(at now: WallTime) -> Bool {
        harness.enforceRetention(now: now, highWatermark: harness.log.logEndOffset) != nil
    }

    @Test(arguments: segments, [false, true])
    func retentionCountsFromTheLastWrite(timestamps: [Int64], reopens: Bool) throws {
        try append(timestamps, thenReopening: reopens)
        #expect(!expires(at: harness.now + .milliseconds(Self.hour / 2)))
        #expect(expires(at: harness.now + .milliseconds(2 * Self.hour)))
    }

    @Test(arguments: [false, true])
    func theLastWriteDoesNotKeepRecordsWithTimestamps(reopens: Bool) throws {
        try append([5, 6], thenReopening: reopens)
        #expect(harness.settle(harness.log.firstOffset(notOlderThan: 7)) == nil)
        #expect(expires(at: harness.now))
    }

    @Test(arguments: segments, [false, true])
    func aSearchForOldRecordsStopsAtThem(timestamps: [Int64], reopens: Bool) throws {
        try append(timestamps, thenReopening: reopens)
        let found = try #require(
            harness.settle(harness.log.firstOffset(notOlderThan: harness.now.timestamp - Self.hour)))
        #expect(timestamps.firstIndex(of: -1) == Int(found.offset))
        #expect(harness.settle(harness.log.firstOffset(notOlderThan: harness.now.timestamp + Self.hour)) == nil)
    }

    @Test func theAgeOfADamagedBatchIsUnknown() throws {
        try append([5, 6, 7, 8], thenReopening: true)
        var content = try harness.content(firstLog)
        let positions = try content.withUnsafeBytes(batchPositions)
        content[positions[2] - 10] ^= 1
        try harness.replace(firstLog, with: content)
        #expect(!expires(at: harness.now))
        #expect(harness.settle(harness.log.firstOffset(notOlderThan: 9))?.offset == 1)
        #expect(expires(at: harness.now + .milliseconds(2 * Self.hour)))
    }

    /// Verifies and appends one batch of tombstones, as for a produce.
    private func produce(_ timestamps: [Int64], compression: Compression = .none, verifiesCompressed: Bool = true)
        throws
    {
        var options = BatchBuilder.Options()
        options.compression = compression
        var builder = BatchBuilder(options)
        for timestamp in timestamps {
            _ = builder.append(timestamp: timestamp, key: Array("\(timestamp)".utf8), value: nil)
        }
        var bytes = builder.finish().all.bytes
        let rules = VerificationRules(
            maximumBatchSize: 1 << 20, timestampType: .createTime, timestampBeforeMaxMs: .max,
            timestampAfterMaxMs: .max, requiresKeys: false, verifiesCompressed: verifiesCompressed,
            maximumDecompressedSize: 1 << 20)
        let verifier = BatchVerifier(rules: rules, produceVersion: 9, now: harness.now, scratch: CodecScratch())
        let facts = try bytes.withUnsafeBytes { try verifier.verify($0) }
        bytes.withUnsafeMutableBytes { memory in
            #expect(harness.log.append(StorableBatch(memory, facts), leaderEpoch: 0, now: harness.now).error == nil)
            #expect(harness.log.writeStaged(now: harness.now) == nil)
        }
        try harness.log.syncDue(now: harness.now)
    }

    @Test(arguments: Compression.allCases, [false, true])
    func aLaterRecordOfABatchCountsToo(compression: Compression, reopens: Bool) throws {
        try produce([5, -1, 6], compression: compression)
        if reopens { try harness.reopen() }
        #expect(try harness.records().map(\.timestamp) == [5, -1, 6])
        #expect(!expires(at: harness.now))
    }

    /// The batches of a follower and of a mirror are not verified either.
    @Test func theRecordsOfAnUnverifiedBatchAreRead() throws {
        try produce([3, 4], compression: .zstd, verifiesCompressed: false)
        #expect(harness.settle(harness.log.firstOffset(notOlderThan: 9)) == nil)
        try produce([5, -1], compression: .zstd, verifiesCompressed: false)
        try produce([6, 7])
        #expect(!expires(at: harness.now))
        #expect(harness.settle(harness.log.firstOffset(notOlderThan: 9))?.offset == 2)
        #expect(BackupBatches(try harness.bytes(from: 0), hasVerifiedTimestamps: false).lacksTimestamps)
        #expect(!BackupBatches(try harness.bytes(from: 4), hasVerifiedTimestamps: false).lacksTimestamps)
    }

    @Test func aHeaderThatContradictsItselfIsNotBelieved() throws {
        var bytes = Batch(count: 1, timestamp: -1).bytes
        try bytes.withUnsafeMutableBytes { memory in
            try MutableRecordBatchView(memory).apply(TimestampStamp(type: .createTime, maxTimestamp: 5))
        }
        try harness.append(bytes)
        #expect(!expires(at: harness.now))
    }

    @Test func verifiedRecordsAreNotReadAgain() throws {
        try produce([3, 4], compression: .zstd)
        try produce([5, 6], compression: .zstd, verifiesCompressed: false)
        #expect(harness.log.hasVerifiedTimestamps(in: 0..<2))
        #expect(!harness.log.hasVerifiedTimestamps(in: 0..<4))
        #expect(expires(at: harness.now))
    }

    @Test func theCompactionLagCountsFromTimestampsAfterARestart() throws {
        harness.configuration.minCompactionLagMs = Self.hour
        harness.configuration.segmentBytes = 16_000
        harness.log.configure(harness.configuration)
        try append([4, 5, 6, 7], thenReopening: true)
        #expect(harness.settle(harness.log.compactionNeed(lastStableOffset: 4, now: harness.now)).dirtyBytes > 0)
    }

    @Test func theCompactionLagCountsFromTheLastWriteAfterARestart() throws {
        harness.configuration.minCompactionLagMs = Self.hour
        harness.configuration.segmentBytes = 16_000
        harness.log.configure(harness.configuration)
        try append([5, -1, 6, 7], thenReopening: true)
        let need = { harness.settle(harness.log.compactionNeed(lastStableOffset: 4, now: $0)) }
        #expect(need(harness.now + .milliseconds(Self.hour / 2)).dirtyBytes == 0)
        #expect(need(harness.now + .milliseconds(2 * Self.hour)).dirtyBytes > 0)
    }

    @Test func theCompactionOfATombstoneDoesNotHideThem() throws {
        harness.configuration.cleanupPolicy = [.compact, .delete]
        harness.configuration.segmentBytes = 5_100
        harness.log.configure(harness.configuration)
        try produce([4, -1])
        try append([5], thenReopening: true)
        _ = try #require(try harness.compact())
        #expect(try harness.batches()[0].header.attributes.hasDeleteHorizon)
        #expect(harness.settle(harness.log.timestamp(ofFirstFrom: 0)) == 4)
        #expect(!expires(at: harness.now + .milliseconds(Self.hour / 2)))
    }

    @Test func theirProducerExpiresOnlyAfterASilence() throws {
        let batch = Batch(timestamp: -1, producer: (1, 0, 0))
        try harness.append(batch)
        harness.log.expireProducers(now: harness.now, after: Self.hour)
        try harness.append(batch)
        #expect(harness.log.logEndOffset == 1)
        harness.log.expireProducers(now: harness.now + .milliseconds(Self.hour), after: Self.hour)
        #expect(harness.log.producerCount == 0)
    }
}
