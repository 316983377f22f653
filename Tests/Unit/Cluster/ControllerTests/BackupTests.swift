import MartletBytes
import MartletConfiguration
import MartletKafkaProtocol
import MartletMetadata
import Testing

@testable import MartletController

/// Two brokers have the topic `orders`, and the backup is in round 10 with the fence 6.
@Suite struct BackupTests {
    private static let storeID = StoreID(1)

    private var cluster: TestCluster
    private let partition: TopicIDPartition

    init() throws {
        cluster = try TestCluster.shared(brokers: 2, settings: [("unclean.leader.election.enable", "true")])
        _ = try cluster.create([topic("orders", partitions: -1, replicas: -1, assignments: [(0, [1, 2])])])
        partition = try #require(cluster.image.topics["orders"]).partitionKeys[0]
        var store = RemoteStore(id: Self.storeID, url: "s3://bucket", creationTime: 0)
        store.round = 10
        store.fence = 6
        try cluster.take([.remote(.state(.running(store)))])
    }

    private var pointer: RemotePointer { cluster.image.remote[partition] }
    private var leaderEpoch: LeaderEpoch { cluster.image.topics[partition]?.leaderEpoch ?? .unknown }

    /// Returns whether the commit is accepted. The defaults are those of a leader that is up to date.
    private mutating func commit(
        _ offsets: Range<Int64>, previous: RemotePointer? = nil, epoch: LeaderEpoch? = nil, oldestRound: Int64 = 10,
        store: StoreID = storeID
    ) throws -> Bool {
        var next = RemotePointer()
        next.offsets = offsets
        next.manifest = ObjectRange(
            object: RemoteObjectID(store: store, round: 10, random: 0), bytes: 0..<1, checksum: 0)
        let commit = PointerCommit(
            partition: partition, leaderEpoch: epoch ?? leaderEpoch, previous: previous ?? pointer, next: next,
            oldestRound: oldestRound)
        let result = cluster.controller.commitPointers([commit], in: store)
        try cluster.take(result.records)
        #expect((pointer == next) == result.reply[0])
        return result.reply[0]
    }

    private mutating func electUncleanly() throws {
        _ = try cluster.alterInSync("orders", to: [1])
        try cluster.fence([1])
        try cluster.finishElections()
        #expect(cluster.image.topics[partition]?.leader == 2)
    }

    @Test mutating func aPointerIsReplacedOnlyByOneThatWasMadeFromIt() throws {
        #expect(try commit(0..<5))
        #expect(try !commit(0..<9, previous: RemotePointer()))
        #expect(try !commit(0..<9, store: StoreID(2)))
        #expect(try commit(0..<9))
    }

    @Test mutating func neitherBoundFalls() throws {
        #expect(try commit(3..<9))
        #expect(try !commit(2..<10))
        #expect(try !commit(3..<8))
    }

    @Test mutating func aDeposedLeaderCommitsNothing() throws {
        let earlier = leaderEpoch
        try cluster.fence([1])
        #expect(try !commit(0..<5, epoch: earlier))
        #expect(try commit(0..<5), "a clean election needs no recovery")
    }

    @Test mutating func newObjectsLieBetweenTheFenceAndTheRound() throws {
        #expect(try !commit(0..<5, oldestRound: 5))
        #expect(try !commit(0..<5, oldestRound: 11))
        #expect(try commit(0..<5, oldestRound: 6))
    }

    @Test mutating func afterAnUncleanElectionTheLeaderRecoversBeforeItCommits() throws {
        #expect(try commit(0..<5))
        let earlier = leaderEpoch
        try electUncleanly()
        #expect(pointer.recovery == PendingRecovery(abortsTransactions: true))
        #expect(try !commit(0..<9))
        #expect(cluster.controller.endRecovery(of: partition, leaderEpoch: earlier, hasRecords: true).records.isEmpty)
        try cluster.take(
            cluster.controller.endRecovery(of: partition, leaderEpoch: leaderEpoch, hasRecords: true).records)
        #expect(pointer.offsets == 0..<5)
        #expect(try commit(0..<9))
    }

    @Test mutating func aForcedDisablingFirstLetsTheLeadersEndTheirRecoveries() throws {
        #expect(try commit(3..<9))
        try electUncleanly()
        #expect(cluster.controller.disableBackup(isForced: false).reply?.code == .policyViolation)
        try cluster.take(cluster.controller.disableBackup(isForced: true).records)
        #expect(pointer.offsets == 3..<3)
        #expect(pointer.recovery == PendingRecovery(abortsTransactions: true, minimumEndOffset: 9))

        try cluster.take(
            cluster.controller.endRecovery(of: partition, leaderEpoch: leaderEpoch, hasRecords: true).records)
        try cluster.take(cluster.controller.disableBackup(isForced: true).records)
        #expect(cluster.image.remote.state == .disabled)
        #expect(pointer == RemotePointer())
    }

    @Test mutating func aPointerGoesWithItsTopicOrWithTheTopicsBackup() throws {
        #expect(try commit(0..<5))
        var withoutTopic = cluster
        _ = try withoutTopic.delete([deletion("orders")])
        #expect(withoutTopic.image.remote.sortedPointers.isEmpty)

        _ = try cluster.configure(.topic("orders"), "martlet.remote.backup.enable", "false")
        try cluster.take(cluster.controller.obsoletePointerRecords)
        #expect(cluster.image.remote.sortedPointers.isEmpty)
    }

    @Test func theBackupBeginsWhenEveryBrokerIsReady() throws {
        var cluster = try TestCluster.shared(brokers: 1, settings: [("martlet.remote.url", "s3://bucket")])
        let store = RemoteStore(id: Self.storeID, url: "s3://bucket", creationTime: 0)
        #expect(cluster.controller.startBackup(in: store).reply)
        cluster.controller = Controller(configuration: try TestCluster.configuration([]), image: cluster.image)
        _ = try cluster.start(2)
        #expect(cluster.image.brokersWithoutBackup(seenBy: 1) == [2])
        #expect(cluster.controller.startBackup(in: store).records.isEmpty)
        #expect(cluster.controller.disableBackup(isForced: true).records.isEmpty)
    }
}
