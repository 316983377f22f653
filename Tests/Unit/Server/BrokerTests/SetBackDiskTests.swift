import MartletBytes
import MartletKafkaProtocol
import MartletMetadata
import MartletRuntime
import MartletSimulatedDisk
import Testing

/// All brokers have stopped. The leader returns alone, and its election stops waiting for the others.
struct SetBackDiskTests {
    private let cluster: SimulatedCluster
    /// Of the leader's disk in its last run, before the second record.
    private let snapshot: SimulatedFileSystem

    init() throws {
        cluster = try SimulatedCluster(seed: 1, brokers: 3) { _ in ["martlet.election.wait.ms": "1000"] }
        let client = try ClusterClient(of: cluster)
        try client.createTopic(on: [1, 2, 3])
        #expect(try client.produce(to: 1) == .none)
        snapshot = try cluster.snapshot(of: 1)
        #expect(try client.produce(to: 1) == .none)
        cluster.pass(.seconds(35))
        for id in [3, 2] { cluster.stop(id) }
        cluster.kill(1)
    }

    @Test func anIntactDiskLeadsAfterTheWait() throws {
        try cluster.start(1)
        cluster.pass(.seconds(5))
        #expect(cluster.partition("t")?.leader == 1)
    }

    @Test func aDiskThatWasSetBackWaitsForACompleteReplica() throws {
        cluster.setBack(1, to: snapshot)
        try cluster.start(1)
        cluster.pass(.seconds(5))
        #expect(cluster.partition("t")?.leader == NodeID.none)
        try cluster.start(2)
        cluster.wait { cluster.partition("t")?.inSyncReplicas.count == 2 }
        #expect(cluster.partition("t")?.leader == 2)
        cluster.pass(.seconds(1))
        #expect(try ClusterClient(of: cluster).fetch(from: 1, of: 2).recordBytes > 0)
    }
}
