import MartletBytes
import MartletKafkaProtocol
import MartletMetadata
import MartletRuntime
import MartletSimulator
import Testing

/// Which brokers lose their partitions, and which keep them.
@Suite struct BusyBrokerTests {
    /// No demotion helps here: it is turned off, or the other broker is no majority.
    @Test(arguments: [2, 3]) func aHangingLeaderStepsAside(brokers: Int) throws {
        let cluster = try SimulatedCluster(seed: 1, brokers: brokers) { _ in
            ["martlet.demotion.enable": "\(brokers == 2)"]
        }
        let client = try ClusterClient(of: cluster)
        try client.createTopic(on: (1...brokers).map { Int32($0) })
        #expect(try client.produce(to: 1) == .none)
        cluster.brokers[1]?.setSyncsHanging(true)
        #expect(try client.produce(to: 1) == .notLeaderOrFollower)
        #expect(cluster.partition("t")?.inSyncReplicas.contains(1) == false)
        cluster.brokers[1]?.setSyncsHanging(false)
        cluster.pass(.seconds(5))
        #expect(cluster.partition("t")?.inSyncReplicas.count == brokers)
    }

    /// A frozen file system blocks the shards too.
    @Test func aFrozenLeaderStepsAsideWithoutDemotions() throws {
        let cluster = try SimulatedCluster(seed: 1, brokers: 2) { _ in ["martlet.demotion.enable": "false"] }
        let client = try ClusterClient(of: cluster)
        try client.createTopic(on: [1, 2])
        #expect(try client.produce(to: 1) == .none)
        cluster.brokers[1]?.setSyncsHanging(true)
        cluster.brokers[1]?.setHanging(true, shard: 0)
        cluster.pass(.seconds(8))
        #expect(cluster.partition("t")?.inSyncReplicas == [2])
        #expect(try client.produce(to: 2) == .none)
    }

    @Test(arguments: [true, false]) func aStallOfAllDisksThatBlocksOneShardDemotesNobody(isIdle: Bool) throws {
        let cluster = try SimulatedCluster(seed: 4, brokers: 3)
        let client = try ClusterClient(of: cluster)
        try client.createTopic(on: [1, 2, 3])
        #expect(try client.produce(to: 1) == .none)
        cluster.pass(isIdle ? .seconds(5) : .milliseconds(1_100))
        for isStalled in [true, false] {
            for broker in cluster.brokers.values { broker.setSyncsHanging(isStalled) }
            cluster.brokers[1]?.setHanging(isStalled, shard: 0)
            cluster.pass(.seconds(3))
        }
        #expect(cluster.image.brokers[1]?.demotion == nil)
        #expect(cluster.partition("t")?.inSyncReplicas.count == 3)
    }

    @Test func nobodyStepsAsideIfAllDisksHang() throws {
        let cluster = try SimulatedCluster(seed: 2, brokers: 3)
        let client = try ClusterClient(of: cluster)
        try client.createTopic(on: [1, 2, 3])
        #expect(try client.produce(to: 1) == .none)
        let before = cluster.partition("t")
        for broker in cluster.brokers.values { broker.setSyncsHanging(true) }
        #expect(try client.produce(to: 1) == .requestTimedOut)
        for broker in cluster.brokers.values { broker.setSyncsHanging(false) }
        cluster.pass(.seconds(3))
        #expect(cluster.partition("t") == before)
        #expect(try client.produce(to: 1) == .none)
    }

    @Test func theLeaseOutlastsALongTickOfTheControlPlaneButNotAnEndlessOne() throws {
        let cluster = try SimulatedCluster(seed: 3, brokers: 3)
        let client = try ClusterClient(of: cluster)
        try client.createTopic(on: [1, 2, 3])
        cluster.pass(.seconds(5))
        cluster.brokers[1]?.setControlPlaneHanging(true)
        cluster.pass(.seconds(20))
        #expect(!cluster.isFenced(1))
        #expect(try client.produce(to: 1) == .none)
        cluster.pass(.seconds(50))
        #expect(cluster.isFenced(1))
    }
}
