import MartletBytes
import MartletController
import MartletKafkaMessages
import MartletMetadata
import Testing

/// A follower is about to truncate committed records.
struct EligibilityTests {
    private var cluster: TestCluster
    private let key: TopicIDPartition

    init() throws {
        cluster = try TestCluster.shared(brokers: 3)
        let settings: [(String, String?)] = [("min.insync.replicas", "2")]
        _ = try cluster.create([
            topic("t", partitions: -1, replicas: -1, configs: settings, assignments: [(0, [1, 2, 3])])
        ])
        key = TopicIDPartition(topicID: try #require(cluster.image.topics["t"]?.id), partition: 0)
    }

    private var leaderEpoch: LeaderEpoch { cluster.image.topics[key]?.leaderEpoch ?? .unknown }

    private mutating func giveUp(_ id: NodeID, in epoch: LeaderEpoch) throws {
        try cluster.take(cluster.controller.giveUpEligibility(of: id, for: key, in: epoch).records)
    }

    @Test(arguments: [[1, 2], [1]] as [[NodeID]]) mutating func itCannotBeElectedAfterwards(inSync: [NodeID]) throws {
        _ = try cluster.alterInSync("t", to: [1, 2])
        _ = try cluster.alterInSync("t", to: inSync)
        let before = leaderEpoch
        try giveUp(2, in: before)
        #expect(cluster.summary("t") == "leader 1 in sync 1")
        #expect(leaderEpoch > before)
    }

    @Test mutating func aRequestFromBeforeAnElectionChangesNothing() throws {
        let before = leaderEpoch
        try cluster.fence([1])
        try giveUp(2, in: before)
        try giveUp(3, in: before)
        #expect(cluster.summary("t") == "leader 2 in sync 2,3")
    }
}
