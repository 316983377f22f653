import MartletBytes
import MartletFiles
import MartletLogStorage
import MartletMetadata
import MartletReplication
import MartletRuntime
import Testing

@testable import MartletPartitions

/// What a replica with 30 records does with the result of an election.
@Suite struct PartitionElectionTests {
    private let host: HostThread

    init() throws {
        host = try HostThread()
        try append(30)
    }

    private func append(_ count: Int) throws {
        let isFilled: Bool = try host.wait { hosted, reply in reply(HostThread.fill(hosted.log, batches: count)) }
        #expect(isFilled)
    }

    private func elect(
        _ leader: NodeID, startOffset: Int64 = 0, doubted: [NodeID] = [], inSyncFollowers: [NodeID] = [],
        eligible: [NodeID] = []
    )
        throws
    {
        var state = PartitionState(
            replicas: [2, 1], directories: [.zero, .zero], inSyncReplicas: [leader] + inSyncFollowers, leader: leader,
            leaderEpoch: 2)
        state.eligibleLeaderReplicas = eligible
        state.election = ElectionResult(
            kind: .clean, leaderEpoch: 2, startOffset: startOffset, doubtedReplicas: doubted)
        let registration = BrokerRegistrationRecord(
            brokerId: 1, brokerEpoch: 2, incarnationId: UUID(high: 4, low: 4), endpoints: [], rack: nil, features: [],
            logDirectories: [], isFenced: false)
        let records: [MetadataRecord] = [
            .brokerRegistration(registration),
            .partition(PartitionRecord(topicId: HostThread.topicID, partition: 0, state: state)),
        ]
        var delta = ClusterDelta(
            base: try ClusterDelta(base: .empty, snapshot: HostThread.metadata(replicas: [2, 1])).image)
        try delta.replay(MetadataBatch(firstOffset: 2, controllerEpoch: 0, time: 0, records: records))
        host.run { [delta] in $0.apply(delta) {} }
    }

    private func truncate(to offset: Int64) throws {
        let isCut: Bool = try host.wait { hosted, reply in hosted.follower.truncate(to: offset, completion: reply) }
        #expect(isCut)
    }

    private func cutFileCount() throws -> Int {
        try RealFileSystem().list("\(host.path)/t-0").count { $0.hasSuffix(".cut") }
    }

    @Test func theLeaderDeletesWhatAnotherReplicaHadDeleted() throws {
        try elect(1, startOffset: 12)
        let start: Int64? = try host.wait { hosted, reply in
            reply(hosted.replica.isLeader ? hosted.log.logStartOffset : nil)
        }
        #expect(start == 12)
    }

    @Test(arguments: [false, true]) func onlyADoubtedFollowerKeepsRecordsAboveItsHighWatermark(isDoubted: Bool) throws {
        try elect(2, doubted: isDoubted ? [1] : [])
        try truncate(to: 12)
        try append(3)
        try truncate(to: 12)
        #expect(try cutFileCount() == (isDoubted ? 2 : 0))
    }

    /// Has the follower truncate its log at offset 20.
    private func attemptTruncation() throws -> (hasAsked: Bool, isCut: Bool, end: Int64, hasBeenInSync: Bool) {
        try host.wait { hosted, reply in
            var hasAsked = false
            hosted.resources.host.giveUpEligibility = { _ in hasAsked = true }
            hosted.follower.truncate(to: 20) { isCut in
                reply((hasAsked, isCut, hosted.log.logEndOffset, hosted.status.hasBeenInSync))
            }
        }
    }

    private func follow(withDamage damage: Range<Int64>, highWatermark: Int64) throws {
        try elect(2, inSyncFollowers: [1])
        let _: Bool = try host.wait { hosted, reply in
            hosted.follower.leaderAdvanced(highWatermark: highWatermark, logStartOffset: 0)
            hosted.runQuery(hosted.log.markDamaged([damage])) { _ in reply(true) }
        }
    }

    @Test func aFollowerStaysInSyncIfItsCutLeavesTheDamage() throws {
        try follow(withDamage: 10..<12, highWatermark: 20)
        #expect(try attemptTruncation() == (hasAsked: false, isCut: true, end: 20, hasBeenInSync: true))
    }

    @Test(arguments: [5, 20] as [Int64])
    func aCutIntoDamageWaitsUntilTheFollowerCannotBeElected(highWatermark: Int64) throws {
        try follow(withDamage: 10..<20, highWatermark: highWatermark)
        #expect(try attemptTruncation() == (hasAsked: true, isCut: false, end: 30, hasBeenInSync: true))
        try elect(2, eligible: [1])
        #expect(try attemptTruncation() == (hasAsked: true, isCut: false, end: 30, hasBeenInSync: true))
        try elect(2)
        #expect(try attemptTruncation() == (hasAsked: false, isCut: true, end: 10, hasBeenInSync: false))

        try elect(2, inSyncFollowers: [1])
        let hasRejoined: Bool = try host.wait { hosted, reply in reply(hosted.status.hasBeenInSync) }
        #expect(hasRejoined)
    }

    @Test(arguments: [5, 40] as [Int64]) func aRestartKeepsCommittedRecordsUnlessTheyAreDeleted(offset: Int64) throws {
        try elect(2)
        let isRestarted: Bool = try host.wait { hosted, reply in
            hosted.follower.leaderAdvanced(highWatermark: 30, logStartOffset: 10)
            hosted.follower.restart(at: offset, completion: reply)
        }
        #expect(isRestarted)
        #expect(try cutFileCount() == (offset == 5 ? 1 : 0))
    }
}
