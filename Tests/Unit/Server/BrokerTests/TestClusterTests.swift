import Foundation
import MartletKafkaProtocol
import MartletTestSupport
import MartletTesting
import Testing

/// Tests of `TestCluster`, which other packages use in their tests.
@Suite struct TestClusterTests {
    /// The etcd in the folder SERVERS_HOME, or the one in PATH.
    private static let etcd: String? = {
        let folders = ["SERVERS_HOME", "PATH"].compactMap(TestSettings.text).flatMap { $0.split(separator: ":") }
        return folders.map { $0 + "/etcd" }.first(where: FileManager.default.isExecutableFile)
    }()

    private func client(of cluster: TestCluster, _ id: Int) throws -> WireClient {
        let port = try #require(cluster.bootstrap(of: id).split(separator: ":").last.flatMap { UInt16($0) })
        return try WireClient(port: port)
    }

    /// Writes a record to whichever of these brokers leads, and returns that one.
    private func write(_ value: UInt8, to clients: [WireClient]) throws -> WireClient {
        while true {
            for client in clients where try client.produce([value], to: "t").error != .notLeaderOrFollower {
                return client
            }
        }
    }

    @Test(.enabled(if: etcd != nil, "there is no etcd")) func othersTakeOverFromABrokerThatIsKilled() throws {
        let cluster = try TestCluster(brokers: 3, settings: ["default.replication.factor": "3"], etcd: Self.etcd)
        defer { cluster.stop() }
        #expect(cluster.bootstrap.split(separator: ",").count == 3)
        // Only the broker that is asked knows the topic for certain when it responds.
        try client(of: cluster, 2).createTopic("t", partitions: 1, replicas: [2, 1, 3])
        #expect(try client(of: cluster, 2).produce([1], to: "t").error == .none)
        cluster.kill(2)
        let second = try write(2, to: [client(of: cluster, 1), client(of: cluster, 3)])
        #expect(try second.fetch("t", from: 0).highWatermark == 2)
        try cluster.start(2)
        cluster.stop(1)
        let third = try write(3, to: [client(of: cluster, 2), client(of: cluster, 3)])
        #expect(try third.fetch("t", from: 0).highWatermark == 3)
    }

    @Test func aMissingEtcdIsNamed() throws {
        let error = #expect(throws: TestBrokerError.self) { try TestCluster(etcd: "/nowhere/etcd") }
        #expect(error?.description.contains("there is no program /nowhere/etcd") == true)
        #expect(error?.description.contains("sudo apt install etcd-server") == true)
    }

    /// Another program of that name.
    @Test func anEtcdThatDoesNotStartIsReported() throws {
        let error = #expect(throws: TestBrokerError.self) { try TestCluster(etcd: "/bin/false") }
        #expect(error?.description.contains("/bin/false ends at once") == true)
    }
}
