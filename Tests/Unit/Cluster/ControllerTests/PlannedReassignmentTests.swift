import MartletBytes
import MartletKafkaMessages
import MartletMetadata
import Testing

@testable import MartletController

/// The controller begins the balancer's moves only if the cluster is still as they were planned for.
@Suite struct PlannedReassignmentTests {
    private func cluster() throws -> TestCluster {
        var cluster = try TestCluster.shared(brokers: 4)
        _ = try cluster.create([topic("t", partitions: -1, replicas: -1, assignments: [(0, [1, 2, 3])])])
        return cluster
    }

    /// Returns whether the move has begun.
    private func move(to replicas: [NodeID], in cluster: inout TestCluster, plannedFrom planned: ClusterImage) throws
        -> Bool
    {
        let move = PlannedReassignment(partition: TopicPartition(topic: "t", partition: 0), replicas: replicas)
        let result = cluster.controller.reassign([move], plannedFrom: planned)
        try cluster.take(result.records)
        return result.reply == [move]
    }

    @Test func aNewPreferredLeaderLeadsAtOnce() throws {
        var cluster = try cluster()
        #expect(try move(to: [2, 1, 3], in: &cluster, plannedFrom: cluster.image))
        #expect(cluster.summary("t") == "leader 2 in sync 1,2,3")
    }

    @Test func aBrokerThatReturnsDuringItsReplacementStaysInSyncUntilTheEnd() throws {
        var cluster = try cluster()
        try cluster.fence([3])
        #expect(try move(to: [1, 2, 4], in: &cluster, plannedFrom: cluster.image))
        try cluster.unfence(3)
        _ = try cluster.alterInSync("t", to: [1, 2, 3])
        #expect(cluster.summary("t") == "leader 1 in sync 1,2,3 adding 4 removing 3")
        _ = try cluster.alterInSync("t", to: [1, 2, 3, 4])
        #expect(cluster.summary("t") == "leader 1 in sync 1,2,4")
    }

    @Test(arguments: ["broker", "partition", "setting", "topic"]) func aPlanIsDroppedAfterAChangeOf(_ subject: String)
        throws
    {
        var cluster = try cluster()
        let planned = cluster.image
        switch subject {
        case "broker": try cluster.fence([4])
        case "partition": _ = try cluster.alterInSync("t", to: [1, 3])
        case "setting": _ = try cluster.configure(.allBrokers, "martlet.balancer.maintenance.brokers", "3")
        default:
            _ = try cluster.delete([deletion("t")])
            _ = try cluster.create([topic("t", partitions: -1, replicas: -1, assignments: [(0, [1, 2, 3])])])
        }
        #expect(try !move(to: [1, 2, 4], in: &cluster, plannedFrom: planned))
    }

    @Test func onlyTheControllerMovesAnything() throws {
        var cluster = try cluster()
        try cluster.fence([1])
        #expect(try !move(to: [2, 3, 4], in: &cluster, plannedFrom: cluster.image))
    }
}
