import MartletBytes
import MartletConfiguration
import MartletEtcdModels
import MartletEtcdStore
import MartletFiles
import MartletKafkaProtocol
import MartletLogStorage
import MartletMetadata
import MartletRuntime
import MartletSimulatedDisk
import MartletSimulator
import MartletTestSupport
import Testing

@testable import MartletBroker
@testable import MartletControlPlane

/// The copy of the metadata on each broker's disk, and the recovery from those copies when no broker runs.
@Suite struct ClusterRecoveryTests {
    private func copy(of id: Int, _ cluster: SimulatedCluster) -> MetadataCopy? {
        cluster.disks[id].flatMap { try? MetadataCopyFile(in: "/data", $0).read() }
    }

    private func export(_ id: Int, _ cluster: SimulatedCluster) throws -> BrokerExport {
        var input = ConfigurationInput()
        input.arguments = [.init(key: "log.dirs", value: "/data")]
        let broker = StoppedBroker(try BrokerConfiguration(input), fileSystem: try #require(cluster.disks[id]))
        return try BrokerExport(broker.export { Issue.record("\($0)") }.encoded)
    }

    private func recoverIntoEmptyEtcd(_ cluster: SimulatedCluster, from source: CopyHolder? = nil) throws {
        let client = cluster.etcd.makeImmediateClient()
        client.run(EtcdTransaction([.delete(.under("/martlet/"))])) { _ in }
        let recovery = OfflineRecovery(
            client, timers: client, random: SeededGenerator(seed: 1), settings: .init(prefix: "/martlet/test/"))
        var (contents, outcomes): (EtcdContents?, [RecoveryProblem?]) = (nil, [])
        recovery.read { contents = try? $0.get() }
        let exports = try [1, 2, 3].map { try export($0, cluster) }
        let comparison = try CopyComparison(exports, try #require(contents), from: source)
        recovery.store(try RecoveryPlan(comparison, acceptedMissing: [], now: .distantPast)) { outcomes.append($0) }
        #expect(outcomes == [nil])
    }

    /// The copy of broker 1 says that it leads, and that all are in sync. It has one of three acknowledged records.
    @Test(arguments: [nil, .broker(1)] as [CopyHolder?], 1...2 as ClosedRange<UInt64>)
    func noAcknowledgedRecordIsLost(source: CopyHolder?, seed: UInt64) throws {
        let cluster = try SimulatedCluster(seed: seed, brokers: 3)
        let client = try ClusterClient(of: cluster)
        try client.createTopic(on: [1, 2, 3])
        cluster.pass(.seconds(1))
        #expect(try client.produce(to: 1) == .none)
        cluster.kill(1)
        cluster.pass(.seconds(1))
        #expect(try client.produce(to: 2) == .none && client.produce(to: 2) == .none)
        cluster.kill(2)
        cluster.kill(3)
        try recoverIntoEmptyEtcd(cluster, from: source)

        try cluster.start(1)
        cluster.pass(.seconds(2))
        #expect(cluster.partition("t")?.leader == NodeID.none)
        try cluster.start(3)
        try cluster.start(2)
        cluster.wait { cluster.partition("t")?.inSyncReplicas.count == 3 }
        #expect(try ClusterClient(of: cluster).fetch(from: 0, of: 3).highWatermark == 3)
        cluster.pass(.seconds(1))
        #expect([1, 2, 3].allSatisfy { copy(of: $0, cluster)?.image == cluster.image })
    }

    @Test func aBrokerStartsAndServesWithoutSpaceForItsCopy() throws {
        let cluster = try SimulatedCluster(seed: 1, brokers: 1)
        cluster.stop(1)
        let old = try #require(copy(of: 1, cluster))
        #expect(old.image == cluster.image)
        cluster.withDisk(1) { $0.script(.write, on: "metadata-copy.tmp", .full, times: .max) }
        try cluster.start(1)
        let client = try ClusterClient(of: cluster)
        try client.createTopic(on: [1])
        #expect(try client.produce(to: 1) == .none)
        cluster.pass(.seconds(3))
        #expect(copy(of: 1, cluster) == old)
        let disk = try #require(cluster.disks[1])
        #expect(try NewestEntryFile(in: "/data", disk).read()?.position == cluster.image.position)

        cluster.withDisk(1) { $0 = SimulatedFaults() }
        cluster.pass(.seconds(2))
        #expect(copy(of: 1, cluster)?.image == cluster.image)
    }

    @Test(arguments: [false, true]) func aDroppedPasswordLeavesTheDisk(isFull: Bool) throws {
        let cluster = try SimulatedCluster(seed: 1, brokers: 1)
        let disk = try #require(cluster.disks[1])
        func hasPassword(after record: MirrorRecord) throws -> Bool {
            let (client, follower) = (cluster.etcd.makeImmediateClient(), MetadataFollower())
            let log = EtcdMetadataLog(
                client, timers: client, random: SeededGenerator(seed: UInt64(cluster.image.position.offset)),
                settings: .init(prefix: "/martlet/test/"))
            log.follow(follower.receive) {}
            log.propose([.mirror(record)], behind: follower.newestEntry, now: 0) { _ in }
            cluster.pass(.seconds(2))
            return try disk.list("/data").filter { $0.hasPrefix("metadata-copy") }.contains { name in
                try disk.readAll("/data/\(name)")?.firstRange(of: Array("open sesame".utf8)) != nil
            }
        }
        #expect(try hasPassword(after: .settings(mirror: "m", ["sasl.password": "open sesame"])))
        if isFull { cluster.withDisk(1) { $0.script(.write, on: "metadata-copy.tmp", .full, times: .max) } }
        #expect(try !hasPassword(after: .removal(mirror: "m")))
    }
}
