import MartletBroker
import MartletBytes
import MartletConfiguration
import MartletKafkaProtocol
import MartletMetadata
import MartletRuntime
import MartletSimulator
import Testing

/// A shard hangs in a system call.
@Suite struct BlockedShardTests {
    /// Returns whether the broker has closed the connection of a produce request long before the request's time-out.
    private func isTurnedAway(_ client: ClusterClient, by broker: Int, in cluster: SimulatedCluster) -> Bool {
        let start = cluster.simulation.now
        let response = try? client.produce(to: broker)
        return response == nil && cluster.simulation.now - start < .seconds(3)
    }

    @Test(arguments: [1, 2, 3] as [UInt64]) func itsClientsAreSentAwayUntilItGoesOn(seed: UInt64) throws {
        let cluster = try SimulatedCluster(seed: seed, brokers: 3)
        let client = try ClusterClient(of: cluster)
        try client.createTopic(on: [1, 2, 3])
        #expect(try client.produce(to: 1) == .none)
        cluster.pass(.milliseconds(1_100))
        let epoch = cluster.image.brokers[1]?.epoch
        cluster.brokers[1]?.setHanging(true, shard: 0)
        #expect(isTurnedAway(client, by: 1, in: cluster))
        #expect(try client.leader(accordingTo: 2) == 2)
        #expect(try client.produce(to: 2) == .none)
        cluster.pass(.seconds(20))
        #expect(cluster.image.brokers[1]?.demotion != nil)
        #expect(!cluster.isFenced(1) && cluster.image.brokers[1]?.epoch == epoch)

        cluster.brokers[1]?.setHanging(false, shard: 0)
        cluster.pass(.seconds(1))
        #expect(try client.produce(to: 1) == .notLeaderOrFollower)
    }

    @Test func aBrokerThatIsNotReplacedKeepsItsConnections() throws {
        let cluster = try SimulatedCluster(seed: 1, brokers: 3) { _ in ["martlet.demotion.enable": "false"] }
        let client = try ClusterClient(of: cluster)
        try client.createTopic(on: [1, 2, 3])
        cluster.brokers[1]?.setHanging(true, shard: 0)
        #expect(!isTurnedAway(client, by: 1, in: cluster))
    }

    @Test func theMetricsNameIt() throws {
        let directory = try TemporaryDirectory()
        let files = GatedFileSystem()
        var input = ConfigurationInput()
        input.arguments = [
            .init(key: "listeners", value: "PLAINTEXT://127.0.0.1:0"), .init(key: "log.dirs", value: directory.path),
            .init(key: "martlet.http.listeners", value: "127.0.0.1:0"), .init(key: "martlet.shards", value: "1"),
        ]
        let server = try BrokerServer.start(BrokerConfiguration(input), fileSystem: files)
        defer { server.stop() }
        let http = try #require(server.httpEndpoints.first).port
        let client = try WireClient(port: try #require(server.endpoints.first).port)
        try client.createTopic("t")
        files.gate.close()
        defer { files.gate.open() }
        try client.sendProduce(WireClient.batch([1]), to: "t", partition: 0)
        // The first response may have overtaken the write.
        _ = try TestHTTPResponse(port: http, "/metrics")
        let samples = try TestHTTPResponse(port: http, "/metrics").samples
        #expect(try #require(samples["martlet_shard_stall_seconds{shard=\"0\"}"]) >= 3)
        #expect(samples["martlet_disk_writes_total"] == nil)
        files.gate.open()
        #expect(try client.receiveProduced().error == .none)
        #expect(try TestHTTPResponse(port: http, "/metrics").samples["martlet_disk_writes_total"] == 1)
    }
}
