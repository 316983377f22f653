import MartletBytes
import MartletClocks
import MartletKafkaMessages
import MartletKafkaProtocol
import MartletMetadata
import MartletTestSupport
import Testing

@testable import MartletController

extension TestCluster {
    mutating func demote(_ id: NodeID) throws {
        let evidence = Demotion.Evidence(symptom: .slowDisk, measurement: 200, witnesses: [], wait: 30_000)
        try take(controller.demoteBroker(id, evidence: evidence, now: 0).records)
    }

    @discardableResult
    mutating func alterDemotion(of id: NodeID, isDemoted: Bool) throws -> ErrorCode {
        let result = controller.alterDemotion(AlterDemotionRequest(brokerId: id.rawValue, isDemoted: isDemoted), now: 0)
        try take(result.records)
        return result.reply.errorCode
    }

    fileprivate var demoted: [NodeID] { image.brokers.values.filter { $0.demotion != nil }.map(\.id).sorted() }
}

@Suite struct DemotionTests {
    /// Three brokers, and the topic `t` with one partition.
    private func cluster(replicas: [Int32] = [1, 2, 3], minimum: String = "2") throws -> TestCluster {
        var cluster = try TestCluster.shared(brokers: 3)
        let settings = [("min.insync.replicas", Optional(minimum))]
        _ = try cluster.create([
            topic("t", partitions: -1, replicas: -1, configs: settings, assignments: [(0, replicas)])
        ])
        return cluster
    }

    @Test(
        arguments: [
            ([1, 2, 3], "2", "leader 2 in sync 2,3"), ([2, 1, 3], "2", "leader 2 in sync 2,3"),
            ([1, 2, 3], "1", "leader 2 in sync 2,3"), ([1, 2, 3], "3", "leader 2 in sync 1,2,3"),
            ([1, 2], "1", "leader 2 in sync 1,2"), ([1], "1", "leader 1 in sync 1"),
        ] as [([Int32], String, String)])
    func theLeadMovesAndTheFloorStays(replicas: [Int32], minimum: String, expected: String) throws {
        var cluster = try cluster(replicas: replicas, minimum: minimum)
        try cluster.demote(1)
        #expect(cluster.summary("t") == expected)
        #expect(cluster.controller.upkeep().records.isEmpty)
        #expect(cluster.image.controllerID == 2)
    }

    @Test func aDemotionEndsWhenTheLastOtherBrokerIsRemoved() throws {
        var cluster = try cluster(replicas: [1], minimum: "1")
        try cluster.alterDemotion(of: 1, isDemoted: true)
        try cluster.fence([2, 3])
        for other: NodeID in [2, 3] {
            #expect(cluster.demoted == [1])
            #expect(try cluster.unregister(other) == .none)
        }
        #expect(cluster.demoted.isEmpty)
        #expect(cluster.summary("t") == "leader 1 in sync 1")
    }

    @Test func aDemotedReplicaStandsInUntilAnotherIsBack() throws {
        var cluster = try cluster()
        try cluster.fence([3])
        try cluster.demote(1)
        #expect(cluster.summary("t") == "leader 2 in sync 1,2")
        try cluster.fence([2])
        #expect(cluster.summary("t") == "leader 1 in sync 1 eligible 2")
        try cluster.unfence(2)
        try cluster.unfence(3)
        _ = try cluster.alterInSync("t", to: [1, 2])
        #expect(cluster.summary("t") == "leader 2 in sync 1,2")
        _ = try cluster.alterInSync("t", to: [2, 1, 3])
        #expect(cluster.summary("t") == "leader 2 in sync 2,3")
    }

    @Test func onlyOneBrokerIsDemotedAutomatically() throws {
        var cluster = try cluster()
        try cluster.alterDemotion(of: 3, isDemoted: true)
        try cluster.demote(1)
        try cluster.demote(2)
        #expect(cluster.demoted == [2, 3])
        #expect(cluster.summary("t") == "leader 1 in sync 1,2")
        #expect(cluster.controller.endAutomaticDemotion(of: 3).records.isEmpty)
    }

    @Test func aRestartEndsOnlyAnAutomaticDemotion() throws {
        var cluster = try cluster()
        try cluster.demote(1)
        try cluster.alterDemotion(of: 2, isDemoted: true)
        let incarnation = try #require(cluster.image.brokers[1]).registration.incarnationId
        try cluster.fence([1])
        _ = try cluster.start(1) { $0.incarnationId = incarnation }
        #expect(cluster.demoted == [1, 2])
        _ = try cluster.start(1)
        _ = try cluster.start(2)
        #expect(cluster.demoted == [2])
    }

    @Test func newPartitionsAvoidADemotedBroker() throws {
        var cluster = try cluster()
        try cluster.demote(1)
        _ = try cluster.create([
            topic("placed", partitions: 6, replicas: 2),
            topic("assigned", partitions: -1, replicas: -1, assignments: [(0, [1, 2, 3])]),
        ])
        #expect(cluster.image.topics["placed"]?.partitions.allSatisfy { !$0.replicas.contains(1) } == true)
        #expect(cluster.summary("assigned") == "leader 2 in sync 1,2,3")
        try cluster.take(cluster.controller.upkeep().records)
        #expect(cluster.summary("assigned") == "leader 2 in sync 2,3")
    }

    @Test func anOperatorTakesOverADemotionAndEndsIt() throws {
        var cluster = try cluster()
        try cluster.demote(1)
        #expect(try cluster.alterDemotion(of: 1, isDemoted: true) == .none)
        #expect(cluster.image.brokers[1]?.demotion?.isAutomatic == false)
        #expect(try cluster.alterDemotion(of: 1, isDemoted: false) == .none)
        #expect(cluster.demoted == [])
        #expect(try cluster.alterDemotion(of: 9, isDemoted: true) == .brokerIdNotRegistered)
    }

    @Test func nobodyIsDemotedAloneOrBelowTheFormatLevel() throws {
        var alone = try TestCluster()
        #expect(try alone.alterDemotion(of: 1, isDemoted: true) == .invalidRequest)
        var cluster = try cluster()
        try cluster.take([.formatLevel(.two)])
        #expect(try cluster.alterDemotion(of: 1, isDemoted: true) == .invalidRequest)
        try cluster.demote(1)
        #expect(cluster.demoted == [])
    }
}
