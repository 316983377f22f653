import MartletBytes
import MartletConfiguration
import MartletDiskScheduler
import MartletFiles
import MartletLogStorage
import MartletMetadata
import MartletRecords
import MartletReplication
import MartletRuntime
import Testing

@testable import MartletPartitions

/// Truncations of a partition that stays open, with the threads and files of a broker.
@Suite struct TruncationTests {
    private let host: HostThread

    init() throws { host = try HostThread() }

    private func offsets() throws -> Range<Int64> {
        try host.wait { hosted, reply in reply(hosted.log.logStartOffset..<hosted.log.logEndOffset) }
    }

    private func append(_ count: Int) throws {
        let failure: Bool = try host.wait { hosted, reply in reply(!HostThread.fill(hosted.log, batches: count)) }
        #expect(!failure)
    }

    private func checkpoint(_ kind: OffsetCheckpoint) throws -> Int64? {
        try kind.read(in: host.path, RealFileSystem())?[HostThread.partition]
    }

    @Test func theLogGoesOnBehindTheCut() throws {
        try append(30)
        let isCut: Bool = try host.wait { hosted, reply in hosted.follower.truncate(to: 12, completion: reply) }
        #expect(isCut)
        #expect(try offsets() == 0..<12)
        #expect(try checkpoint(.recoveryPoint) == 12)
        try append(3)
        #expect(try offsets() == 0..<15)
        let hasNothingToCut: Bool = try host.wait { hosted, reply in
            hosted.follower.truncate(to: 100, completion: reply)
        }
        #expect(hasNothingToCut)
        #expect(try offsets() == 0..<15)
    }

    @Test func theLogBeginsAnew() throws {
        try append(30)
        let isEmpty: Bool = try host.wait { hosted, reply in hosted.follower.restart(at: 500, completion: reply) }
        #expect(isEmpty)
        #expect(try offsets() == 500..<500)
        #expect(try checkpoint(.recoveryPoint) == 500)
        try append(2)
        #expect(try offsets() == 500..<502)
    }

    /// A replica that is being added is emptied in a new leader epoch, while its last fetch waits for a slow disk.
    @Test func nobodyWaitsForTheSyncOfRemovedBatches() throws {
        try append(30)
        let outcomes: [Bool] = try host.wait { hosted, reply in
            var outcomes: [Bool] = []
            hosted.following.wait(for: 30) { isStored in outcomes.append(isStored) }
            hosted.follower.restart(at: 0) { _ in reply(outcomes) }
        }
        #expect(outcomes == [false])
    }

    /// The leader has deleted the first records of the batch that it sends.
    @Test func aFollowerBeginsWithAWholeBatch() throws {
        let isEmpty: Bool = try host.wait { hosted, reply in hosted.follower.restart(at: 15, completion: reply) }
        #expect(isEmpty)
        let isStored: Bool = try host.wait { hosted, reply in
            _ = hosted.apply(ReplicaAssignment(role: .follower(of: 2), leaderEpoch: 0))
            let memory = hosted.resources.outcomes.allocate(HostThread.batch(of: 10).count)
            memory.copyBytes(from: HostThread.batch(of: 10))
            do {
                try MutableRecordBatchView(memory).assign(baseOffset: 10, partitionLeaderEpoch: 0)
                try hosted.follower.follow(records: memory, fetchOffset: 15, completion: reply)
            } catch {
                reply(false)
            }
        }
        #expect(isStored)
        #expect(try offsets() == 10..<20)
    }

    /// A question that comes while the files are being cut gets a response afterwards, from what is left.
    @Test func questionsWait() throws {
        try append(30)
        let found: Int64 = try host.wait { hosted, reply in
            hosted.follower.restart(at: 7) { _ in }
            #expect(hosted.log.isTruncating)
            let question = hosted.log.offset(forTimestamp: 0)
            hosted.runQuery(question) { _ in reply(hosted.log.isTruncating ? -1 : hosted.log.logEndOffset) }
        }
        #expect(found == 7)
    }

    /// The broker leads before the log is idle. What it has is not cut on behalf of the last leader.
    @Test func aNewLeaderEpochEndsAWaitingTruncation() throws {
        try append(30)
        let isDone: Bool = try host.wait { hosted, reply in
            _ = hosted.apply(ReplicaAssignment(role: .follower(of: 2), leaderEpoch: 7))
            let isWritten = HostThread.fill(hosted.log, batches: 1) {
                hosted.follower.truncate(to: 12, completion: reply)
                #expect(!hosted.log.isTruncating)
                _ = hosted.apply(ReplicaAssignment(role: .leader, leaderEpoch: 8))
            }
            #expect(isWritten)
        }
        #expect(isDone)
        #expect(try offsets() == 0..<31)
    }

    @Test func aClosedPartitionIsLeftAlone() throws {
        try append(30)
        let isCut: Bool = try host.wait { hosted, reply in
            hosted.follower.truncate(to: 12, completion: reply)
            hosted.close()
        }
        #expect(!isCut)
    }
}
