import MartletBytes
import MartletFiles
import MartletLogStorage
import MartletRecords
import MartletReplication
import MartletRuntime
import MartletSimulatedDisk
import Testing

@testable import MartletPartitions

/// Nothing is appended that builds on batches which a full disk has reverted.
@Suite struct RevertedWriteTests {
    private let disk = SimulatedFileSystem(seed: 1)
    private let host: HostThread

    init() throws { host = try HostThread(disk: disk) }

    private static func batch(valueSize: Int) -> Buffer {
        var builder = BatchBuilder()
        _ = builder.append(timestamp: 1, key: nil, value: [UInt8](repeating: 1, count: valueSize))
        return builder.finish()
    }

    /// Gives the follower a response with a batch of 100 kB at each of the offsets, and returns whether it was stored.
    private func follow(offsets: [Int64], fetchOffset: Int64) throws -> Bool {
        let response = try offsets.flatMap { offset in
            var bytes = Self.batch(valueSize: 100_000).all.bytes
            try bytes.withUnsafeMutableBytes {
                try MutableRecordBatchView($0).assign(baseOffset: offset, partitionLeaderEpoch: 0)
            }
            return bytes
        }
        return try host.wait { hosted, reply in
            _ = hosted.apply(ReplicaAssignment(role: .follower(of: 2), leaderEpoch: 0))
            let memory = hosted.resources.outcomes.allocate(response.count)
            memory.copyBytes(from: response)
            do {
                try hosted.follower.follow(records: memory, fetchOffset: fetchOffset, completion: reply)
            } catch {
                reply(false)
            }
        }
    }

    private func logEndOffset() throws -> Int64 {
        try host.wait { hosted, reply in reply(hosted.log.logEndOffset) }
    }

    /// Three of the batches are enough for a write before the end of the tick.
    @Test func aFollowerKeepsNothingOfAResponseWhoseWriteFailed() throws {
        disk.withFaults { $0.script(.write, on: ".log", .full) }
        #expect(try !follow(offsets: [0, 1, 2, 3], fetchOffset: 0))
        #expect(try logEndOffset() == 0)
        #expect(try follow(offsets: [0, 1, 2, 3], fetchOffset: 0))
        #expect(try logEndOffset() == 4)
    }

    @Test func aFollowerAcceptsOnlyTheGapsOfItsLeader() throws {
        #expect(try follow(offsets: [3, 7], fetchOffset: 0))
        #expect(try !follow(offsets: [12], fetchOffset: 10))
        #expect(try logEndOffset() == 8)
    }

    @Test func aCoordinatorAppendsNothingUntilItHasHeardOfTheFailure() throws {
        let token = AcknowledgementToken(shard: 0, slot: 0, session: 0, request: 1)
        disk.withFaults { $0.script(.write, on: ".log", .full) }
        let areAppended: [Bool] = try host.wait { hosted, reply in
            _ = hosted.apply(ReplicaAssignment(role: .leader, leaderEpoch: 1))
            let large = hosted.appender.append(ownBatch: Self.batch(valueSize: 300_000), token)
            let inSameTick = hosted.appender.append(ownBatch: Self.batch(valueSize: 10), token)
            hosted.resources.loop.schedule(after: .milliseconds(20)) {
                let inLaterTick = hosted.appender.append(ownBatch: Self.batch(valueSize: 10), token)
                reply([large, inSameTick, inLaterTick])
            }
        }
        #expect(areAppended == [true, false, true])
        #expect(try logEndOffset() == 1)
    }
}
