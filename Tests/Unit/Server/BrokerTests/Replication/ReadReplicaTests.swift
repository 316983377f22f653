import MartletBytes
import MartletKafkaProtocol
import MartletMetadata
import MartletRuntime
import Testing

/// Consumers read from a replica in their rack (KIP-392). Brokers 1 and 3 are in rack a, 2 in b, 4 in c.
@Suite struct ReadReplicaTests {
    private static func cluster(_ settings: [String: String]) throws -> SimulatedCluster {
        try SimulatedCluster(seed: 1, brokers: 4) { id in
            settings.merging(["broker.rack": ["a", "b", "a", "c"][id - 1]]) { own, _ in own }
        }
    }

    private static let rackAware = [
        "replica.selector.class": "org.apache.kafka.common.replica.RackAwareReplicaSelector"
    ]

    @Test func aConsumerIsSentToTheReplicaInItsRack() throws {
        let cluster = try Self.cluster(Self.rackAware)
        let client = try ClusterClient(of: cluster)
        try client.createTopic(on: [1, 2])
        for _ in 1...3 { #expect(try client.produce([1, 2, 3], to: 1) == .none) }

        // A long poll: the leader sends the consumer away at once.
        let start = cluster.simulation.now
        let sent = try client.fetch(from: 3, of: 1, rack: "b", wait: 20_000)
        #expect(cluster.simulation.now - start < .seconds(1))
        #expect(sent == ClusterClient.Fetched(error: .none, preferredReplica: 2, highWatermark: 3, recordBytes: 0))

        // The follower gives it the records, and later ones as soon as it knows that they are committed.
        cluster.wait { (try? client.fetch(from: 0, of: 2, rack: "b").highWatermark) == 3 }
        let read = try client.fetch(from: 0, of: 2, rack: "b")
        #expect(read.error == .none && read.preferredReplica == -1 && read.recordBytes > 0)
        #expect(try client.produce([4], to: 1) == .none)
        #expect(try client.fetch(from: 3, of: 2, rack: "b", wait: 20_000).recordBytes > 0)
    }

    @Test func othersReadFromTheLeader() throws {
        let cluster = try Self.cluster(Self.rackAware)
        let client = try ClusterClient(of: cluster)
        try client.createTopic(on: [1, 2, 3])
        #expect(try client.produce([1, 2, 3], to: 1) == .none)
        // No rack, the leader's, one without a replica, an unknown one.
        for rack in ["", "a", "c", "d"] {
            let read = try client.fetch(from: 0, of: 1, rack: rack)
            #expect(read.preferredReplica == -1 && read.recordBytes > 0, "rack \(rack)")
        }
        // Versions before 11 have no rack, and such a consumer cannot read from a follower either.
        #expect(try client.fetch(from: 0, of: 2, version: 10).error == .notLeaderOrFollower)
        // Kafka's responses of a follower, and of a broker without a replica.
        #expect(try client.fetch(from: 2, of: 2, rack: "b").error == .offsetOutOfRange)
        #expect(try client.fetch(from: 0, of: 4, rack: "c").error == .notLeaderOrFollower)

        // The replica in the rack is away, and leaves the in-sync replicas.
        cluster.kill(2)
        cluster.wait { (try? client.fetch(from: 0, of: 1, rack: "b").recordBytes) ?? 0 > 0 }
    }

    /// Java's consumer ends with an exception when a fetch gets LEADER_NOT_AVAILABLE.
    @Test func aBrokerWithoutAReplicaSaysSoWhileNobodyLeads() throws {
        let cluster = try Self.cluster([:])
        let client = try ClusterClient(of: cluster)
        try client.createTopic(on: [1])
        cluster.kill(1)
        cluster.wait { cluster.image.topics["t"]?.partitions.first?.leader == NodeID.none }
        cluster.pass(.seconds(1))
        #expect(try client.fetch(from: 0, of: 4).error == .notLeaderOrFollower)
    }

    @Test func withoutTheSelectorAllReadFromTheLeader() throws {
        let client = try ClusterClient(of: Self.cluster([:]))
        try client.createTopic(on: [1, 2])
        #expect(try client.produce([1, 2, 3], to: 1) == .none)
        let read = try client.fetch(from: 0, of: 1, rack: "b")
        #expect(read.preferredReplica == -1 && read.recordBytes > 0)
    }

    /// A follower deletes old records by itself, perhaps before the leader does. The leader hears of it while nothing is produced.
    @Test func nobodyIsSentToAReplicaThatHasDeletedTheRecords() throws {
        let cluster = try SimulatedCluster(seed: 1, brokers: 2) { id in
            let interval = id == 2 ? "1000" : "3600000"
            return Self.rackAware.merging([
                "broker.rack": ["a", "b"][id - 1], "log.retention.check.interval.ms": interval,
                "log.initial.task.delay.ms": interval,
            ]) { own, _ in own }
        }
        let client = try ClusterClient(of: cluster)
        try client.createTopic(
            on: [1, 2], settings: ["retention.ms": "5000", "message.timestamp.type": "LogAppendTime"])
        for _ in 1...3 { #expect(try client.produce([1, 2, 3], to: 1) == .none) }
        #expect(try client.fetch(from: 1, of: 1, rack: "b").preferredReplica == 2)
        cluster.wait { (try? client.fetch(from: 1, of: 2, rack: "b").error) == .offsetOutOfRange }
        cluster.pass(.seconds(1))
        let read = try client.fetch(from: 1, of: 1, rack: "b")
        #expect(read.preferredReplica == -1 && read.recordBytes > 0)
        #expect(try client.fetch(from: 3, of: 1, rack: "b").preferredReplica == 2)
    }
}
