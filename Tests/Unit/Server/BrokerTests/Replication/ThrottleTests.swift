import MartletBytes
import MartletKafkaMessages
import MartletKafkaProtocol
import MartletMetadata
import MartletRuntime
import Testing

/// Throttles of replication (KIP-73): a new replica fetches records no faster than they allow.
@Suite struct ThrottleTests {
    /// Who is limited, and with which settings of broker and topic.
    enum Side: String, CaseIterable {
        case leader, follower

        var rate: String { "\(rawValue).replication.throttled.rate" }
        var replicas: String { "\(rawValue).replication.throttled.replicas" }
        /// The broker to limit: 1 leads, and 2 gets the new replica.
        var broker: Int { self == .leader ? 1 : 2 }
    }

    private let cluster: SimulatedCluster
    private let client: ClusterClient

    /// Two megabytes that broker 1 has alone.
    init() throws {
        cluster = try SimulatedCluster(seed: 1, brokers: 2)
        client = try ClusterClient(of: cluster)
        try client.createTopic(on: [1])
        for _ in 1...20 { #expect(try client.produce([UInt8](repeating: 7, count: 100_000), to: 1) == .none) }
    }

    private func set(_ type: Int8, _ name: String, _ key: String, _ value: String) throws {
        var config = IncrementalAlterConfigsRequest.AlterableConfig()
        (config.name, config.value) = (key, value)
        var resource = IncrementalAlterConfigsRequest.AlterConfigsResource()
        (resource.resourceType, resource.resourceName, resource.configs) = (type, name, [config])
        var request = IncrementalAlterConfigsRequest()
        request.resources = [resource]
        #expect(try client.call(1, request, 1...1).responses.map(\.errorCode) == [.none])
        cluster.pass(.seconds(1))
    }

    @Test(arguments: Side.allCases) func aNewReplicaFetchesAtTheRate(side: Side) throws {
        try set(4, "\(side.broker)", side.rate, "200000")
        try set(2, "t", side.replicas, "0:\(side.broker)")
        // The first megabyte comes at once, and the second one when it is paid for.
        #expect((3_000...20_000).contains(try client.move(to: [1, 2])))

        // An in-sync replica does not wait, whatever it fetches: two megabytes would take ten seconds.
        let start = cluster.simulation.now
        for _ in 1...20 { #expect(try client.produce([UInt8](repeating: 7, count: 100_000), to: 1) == .none) }
        #expect(cluster.simulation.now - start < .seconds(2))
    }

    @Test(arguments: Side.allCases) func otherReplicasAreNotLimited(side: Side) throws {
        try set(4, "\(side.broker)", side.rate, "1000")
        try set(2, "t", side.replicas, "0:\(3 - side.broker),1:\(side.broker)")
        #expect(try client.move(to: [1, 2]) < 2_000)
    }
}
