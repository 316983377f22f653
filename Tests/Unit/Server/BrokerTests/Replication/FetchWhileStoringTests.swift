import MartletKafkaProtocol
import MartletModelSupport
import MartletRuntime
import MartletSimulatedDisk
import MartletSimulator
import Testing

/// Broker 1 leads. Each response to broker 2 has one batch, and so counts as full.
@Suite struct FetchWhileStoringTests {
    private static let batchBytes = 200_000

    private let cluster: SimulatedCluster
    private let client: ClusterClient
    private let writtenBytes = Shared(0)

    /// Leaves broker 2 with syncs that hang, behind four batches that are not committed.
    init() throws {
        cluster = try SimulatedCluster(seed: 1, brokers: 2) { _ in
            ["replica.fetch.max.bytes": "1", "martlet.disk.timeout.ms": "60000"]
        }
        client = try ClusterClient(of: cluster)
        try client.createTopic(on: [1, 2])
        #expect(try client.produce(to: 1) == .none)
        cluster.withDisk(2) { [writtenBytes] faults in
            faults.countWrite = { path, bytes in
                if path.hasSuffix(".log") { writtenBytes.change { $0 += bytes } }
            }
        }
        cluster.brokers[2]?.setSyncsHanging(true)
        let value = [UInt8](repeating: 1, count: Self.batchBytes)
        for _ in 0..<4 { #expect(try client.produce(value, to: 1, acks: 1) == .none) }
        cluster.pass(.seconds(1))
    }

    @Test func aFollowerFetchesOneResponseAheadWhichCommitsNothing() throws {
        #expect(writtenBytes.change { $0 } / Self.batchBytes == 2)
        #expect(try client.fetch(from: 0, of: 1).highWatermark == 1)
        cluster.brokers[2]?.setSyncsHanging(false)
        cluster.pass(.seconds(1))
        #expect(try client.fetch(from: 0, of: 1).highWatermark == 5)
        #expect(writtenBytes.change { $0 } / Self.batchBytes == 4)
    }
}
