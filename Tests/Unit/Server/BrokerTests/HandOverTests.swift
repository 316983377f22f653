import MartletBytes
import MartletKafkaMessages
import MartletKafkaProtocol
import MartletMetadata
import MartletRuntime
import MartletSimulator
import Testing

/// Broker 1 leads, and its records take 100 ms to reach the others.
@Suite struct HandOverTests {
    enum Change: CaseIterable { case stop, election, demotion, move }

    private let cluster: SimulatedCluster
    private let client: ClusterClient

    init() throws {
        cluster = try SimulatedCluster(seed: 1, brokers: 3)
        client = try ClusterClient(of: cluster)
        try client.createTopic(on: [1, 2])
        #expect(try client.produce(to: 1) == .none)
    }

    private func address(_ id: Int) throws -> SocketAddress { try #require(SocketAddress("10.0.0.\(id)", port: 0)) }

    private func slowDownLeader() throws {
        let leader = try address(1)
        for follower in [try address(2), try address(3)] {
            cluster.simulation.withNetworkFaults { $0.slowDown(from: leader, to: follower, by: .milliseconds(100)) }
        }
    }

    private func demoteLeader() throws {
        #expect(try client.call(2, AlterDemotionRequest(brokerId: 1, isDemoted: true), 0...0).errorCode == .none)
    }

    @Test(arguments: Change.allCases) func aPlannedChangeLosesNoRecordWithAcks1(change: Change) throws {
        if change == .election { try client.move(to: [2, 1]) }
        try slowDownLeader()
        var acknowledged: Int64 = 1
        for _ in 0..<5 {
            #expect(try client.produce(to: 1, acks: 1) == .none)
            acknowledged += 1
        }
        switch change {
        case .stop: cluster.stop(1)
        case .demotion: try demoteLeader()
        case .election:
            var request = ElectLeadersRequest()
            request.topicPartitions = nil
            #expect(try client.call(2, request, 2...2).errorCode == .none)
        case .move:
            try client.beginMove(to: [3])
            while try client.produce(to: 1, acks: 1) == .none, acknowledged < 10_000 { acknowledged += 1 }
        }
        cluster.pass(.seconds(2))
        let leader = Int(try #require(cluster.partition("t")).leader.rawValue)
        #expect(leader == (change == .move ? 3 : 2))
        #expect(try client.fetch(from: 0, of: leader).highWatermark >= acknowledged)
    }

    /// A producer without idempotence sends each batch again until it is acknowledged.
    @Test(arguments: [1, -1] as [Int16]) func aPlannedChangeStoresNoRecordTwice(acks: Int16) throws {
        try slowDownLeader()
        try client.beginMove(to: [3])
        var acknowledged: Int64 = 1
        while try client.produce(to: 1, acks: acks) == .none, acknowledged < 10_000 { acknowledged += 1 }
        cluster.pass(.seconds(2))
        #expect(cluster.partition("t")?.leader == 3)
        #expect(try client.fetch(from: 0, of: 3).highWatermark == acknowledged)
    }

    @Test func aStopDoesNotWaitLongForASuccessorThatHangs() throws {
        let leader = try address(1)
        let follower = try address(2)
        cluster.simulation.withNetworkFaults { $0.cut(from: leader, to: follower) }
        #expect(try client.produce(to: 1, acks: 1) == .none)
        #expect(cluster.stop(1) < 15_000)
        #expect(cluster.partition("t")?.leader == 2)
    }

    @Test func aLeaderThatDoesNotRespondIsReplacedAllTheSame() throws {
        let leader = try address(1)
        let follower = try address(2)
        cluster.simulation.withNetworkFaults { $0.cut(from: leader, to: follower) }
        let start = cluster.simulation.now
        try demoteLeader()
        #expect(cluster.partition("t")?.leader == 2)
        #expect(cluster.simulation.now - start < .seconds(3))
    }

    @Test func aLeaderThatHasStalledWithAllOthersStillDrains() throws {
        try slowDownLeader()
        for _ in 0..<5 { #expect(try client.produce(to: 1, acks: 1) == .none) }
        for broker in cluster.brokers.values { broker.setSyncsHanging(true) }
        cluster.brokers[1]?.setHanging(true, shard: 0)
        let request = AlterDemotionRequest(brokerId: 1, isDemoted: true)
        client.send(request, to: 2, versions: 0...0)
        cluster.pass(.milliseconds(2_500))
        #expect(cluster.partition("t")?.leader == 1)
        for broker in cluster.brokers.values { broker.setSyncsHanging(false) }
        cluster.brokers[1]?.setHanging(false, shard: 0)
        cluster.pass(.seconds(3))
        #expect(try client.fetch(from: 0, of: 2).highWatermark == 6)
        #expect(cluster.partition("t")?.leader == 2)
    }

    @Test func aDrainEndsIfNoHandOverFollows() throws {
        let topic = try #require(cluster.image.topics["t"])
        let row = DrainLeaderRequest.DrainedPartition(
            topicId: topic.id, partitionIndex: 0, leaderEpoch: topic.partitions[0].leaderEpoch.rawValue, successor: 2)
        #expect(try client.call(1, DrainLeaderRequest(partitions: [row]), 0...0).isDrained)
        #expect(try client.produce(to: 1, acks: 1) == .notLeaderOrFollower)
        cluster.pass(.seconds(3))
        // A repeated request does not refuse batches again.
        #expect(try client.call(1, DrainLeaderRequest(partitions: [row]), 0...0).isDrained)
        try slowDownLeader()
        func timeOfProduce() throws -> Interval {
            let start = cluster.simulation.now
            #expect(try client.produce(to: 1, acks: 1) == .none)
            return cluster.simulation.now - start
        }
        #expect(try timeOfProduce() >= .milliseconds(100))
        cluster.pass(.seconds(31))
        #expect(try timeOfProduce() < .milliseconds(100))
    }
}
