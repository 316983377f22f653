import MartletBytes
import MartletClocks
import MartletFiles
import MartletLogStorage
import MartletSimulatedDisk
import MartletSimulator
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
        harness.settle(harness.log.confirmTimes(now: now))
        return harness.log.enforceRetention(now: now, highWatermark: harness.log.logEndOffset) != nil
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
