import MartletBytes
import MartletClocks
import MartletLogModels
import MartletLogStorage
import MartletRecords
import MartletSimulatedDisk
import MartletTestSupport
import Testing

/// A partition has one producer more than the number at which it begins to forget.
struct ProducerEvictionTests {
    private static let count = 49_153
    private static let oldTimestamp: Int64 = 5

    private let harness: LogHarness

    init() throws { harness = try LogHarness(SimulatedFileSystem(seed: 1), "/t-0") }

    /// The producer at offset 0 has the highest id, and the ids fall from there.
    private static func id(at offset: Int) -> Int64 { Int64(count - offset) }

    private func fill(timestamp: Int64, origin: AppendOrigin) throws {
        let batch = Batch(timestamp: timestamp, producer: (0, 0, 0)).bytes
        let memory = UnsafeMutableRawBufferPointer.allocate(byteCount: batch.count * Self.count, alignment: 1)
        defer { memory.deallocate() }
        for offset in 0..<Self.count {
            let place = UnsafeMutableRawBufferPointer(rebasing: memory[(offset * batch.count)...].prefix(batch.count))
            place.copyBytes(from: batch)
            place.storeBytes(of: Int64(offset).bigEndian, toByteOffset: 0, as: Int64.self)
            place.storeBytes(of: Int32(0), toByteOffset: 12, as: Int32.self)
            place.storeBytes(of: Self.id(at: offset).bigEndian, toByteOffset: 43, as: Int64.self)
            let checksum = CRC32C.of(UnsafeRawBufferPointer(rebasing: place[21...]))
            place.storeBytes(of: checksum.bigEndian, toByteOffset: 17, as: UInt32.self)
            _ = harness.log.append(place, leaderEpoch: 0, now: harness.now, origin: origin)
        }
        try #require(harness.log.writeStaged(now: harness.now) == nil)
        try #require(harness.log.logEndOffset == Int64(Self.count))
    }

    /// A new producer writes first, which lets the log look for silent ones again.
    private func expectRetriesToBeRecognised(timestamp: Int64) throws {
        try harness.append(Batch(producer: (1_000_000, 0, 0)))
        #expect(harness.log.producerCount == Self.count + 1)
        for offset in [0, Self.count - 2] {
            try harness.append(Batch(timestamp: timestamp, producer: (Self.id(at: offset), 0, 0)))
        }
        #expect(harness.log.logEndOffset == Int64(Self.count + 1))
    }

    @Test func aFollowerKeepsThemAllWhateverTheirTimestamps() throws {
        harness.log.backlogEndOffset = 0
        try fill(timestamp: Self.oldTimestamp, origin: .replication)
        try expectRetriesToBeRecognised(timestamp: Self.oldTimestamp)
    }

    @Test(.nightly) func aRecoveryKeepsThemAll() throws {
        try fill(timestamp: Self.oldTimestamp, origin: .client)
        try harness.reopen(cleanly: false, recoveryPoint: 0)
        try expectRetriesToBeRecognised(timestamp: Self.oldTimestamp)
    }

    @Test(.nightly) func aBacklogKeepsThoseWithRecentTimestamps() throws {
        try fill(timestamp: harness.now.timestamp, origin: .replication)
        try expectRetriesToBeRecognised(timestamp: harness.now.timestamp)
    }

    @Test(.nightly) func anOldBacklogKeepsTheLastOnesInTheLog() throws {
        try fill(timestamp: Self.oldTimestamp, origin: .replication)
        #expect(harness.log.producerCount < Self.count)
        #expect(harness.log.producer(Self.id(at: 0)) == nil)
        #expect(harness.log.producer(Self.id(at: Self.count - 2)) != nil)
    }
}
