import MartletBytes
import MartletKafkaMessages
import MartletKafkaProtocol
import MartletMetadata
import MartletRuntime
import Testing

/// The responses of brokers about a partition that they do not lead. The values are those of Apache Kafka 4.3.
/// Broker 1 leads the topic `t`, broker 2 follows, and broker 3 does not have it.
@Suite struct FollowerResponseTests {
    private let cluster: SimulatedCluster
    private let client: ClusterClient

    init() throws {
        cluster = try SimulatedCluster(seed: 1, brokers: 3) { _ in ["log.dirs": "/data,/more", "martlet.shards": "3"] }
        client = try ClusterClient(of: cluster)
        try client.createTopic(on: [1, 2])
        #expect(try client.produce(to: 1) == .none)
    }

    private func end(at broker: Int, replica: Int32 = -1, epoch: Int32 = -1) throws -> (error: ErrorCode, offset: Int64)
    {
        var request = ListOffsetsRequest()
        (request.replicaId, request.topics) = (replica, [.init()])
        (request.topics[0].name, request.topics[0].partitions) = ("t", [.init()])
        (request.topics[0].partitions[0].timestamp, request.topics[0].partitions[0].currentLeaderEpoch) = (-1, epoch)
        let row = try #require(try client.call(broker, request, 5...5).topics.first?.partitions.first)
        return (row.errorCode, row.offset)
    }

    private func move(_ topic: String = "t", at broker: Int, to path: String) throws -> ErrorCode {
        var request = AlterReplicaLogDirsRequest()
        request.dirs = [.init()]
        (request.dirs[0].path, request.dirs[0].topics) = (path, [.init()])
        (request.dirs[0].topics[0].name, request.dirs[0].topics[0].partitions) = (topic, [0])
        return try #require(try client.call(broker, request, 2...2).results.first?.partitions.first).errorCode
    }

    /// The log directories with the partition; one that it is still moving to has a question mark.
    private func directories(at broker: Int) throws -> [String] {
        var request = DescribeLogDirsRequest()
        request.topics = nil
        return try client.call(broker, request, 4...4).results.flatMap { directory in
            directory.topics.filter { $0.name == "t" }.flatMap(\.partitions).map {
                directory.logDir + ($0.isFutureKey ? "?" : "")
            }
        }
    }

    @Test func aFollowerDescribesItsProducers() throws {
        var request = DescribeProducersRequest()
        request.topics = [.init()]
        (request.topics[0].name, request.topics[0].partitionIndexes) = ("t", [0])
        let errors = try (1...3).map { try client.call($0, request, 0...0).topics[0].partitions[0].errorCode }
        #expect(errors == [.none, .none, ErrorCode.notLeaderOrFollower])
    }

    @Test func onlyTheDebuggingReplicaGetsAFollowersOffsets() throws {
        #expect(try end(at: 2, replica: -2).offset == 1)
        #expect(try end(at: 2).error == .notLeaderOrFollower)
        #expect(try end(at: 2, replica: 3).error == .notLeaderOrFollower)
        #expect(try end(at: 3, replica: -2).error == .notLeaderOrFollower)
    }

    @Test func aFollowerChecksTheEpochFirst() throws {
        let epoch = try #require(cluster.partition("t")).leaderEpoch.rawValue
        #expect(try end(at: 2, epoch: epoch + 1).error == .unknownLeaderEpoch)
        #expect(try end(at: 2, epoch: epoch).error == .notLeaderOrFollower)
        #expect(try end(at: 3, epoch: epoch + 1).error == .notLeaderOrFollower)
    }

    @Test(arguments: ["/data", "/more"])
    func aComingReplicaIsCreatedWhereItWasAskedFor(path: String) throws {
        #expect(try move(at: 3, to: path) == .replicaNotAvailable)
        #expect(try move("absent", at: 3, to: path) == .unknownTopicOrPartition)
        try client.move(to: [1, 3])
        #expect(try directories(at: 3) == [path])
        #expect(try move(at: 3, to: path) == .none)
    }

    @Test func aFollowerMovesBetweenDirectoriesWhileItReplicates() throws {
        var count: Int64 = 1
        for path in ["/more", "/data", "/more"] {
            #expect(try move(at: 2, to: path) == .none)
            for _ in 1...20 {
                #expect(try client.produce(to: 1) == .none)
                count += 1
            }
            cluster.wait { (try? directories(at: 2)) == [path] }
        }
        #expect(try end(at: 2, replica: -2).offset == count)
        #expect(cluster.partition("t")?.inSyncReplicas.count == 2)
    }

    @Test func aStoppedBrokerIsLeftOutOfMetadataVersion0() throws {
        cluster.stop(2)
        cluster.pass(.seconds(1))
        var request = MetadataRequest()
        request.topics = [.init()]
        request.topics?[0].name = "t"
        let (old, new) = try (client.call(1, request, 0...0), client.call(1, request, 1...1))
        #expect(old.topics[0].partitions.map(\.replicaNodes) == [[1]])
        #expect(old.topics[0].partitions[0].errorCode == .replicaNotAvailable)
        #expect(
            new.topics[0].partitions.map(\.replicaNodes) == [[1, 2]] && new.topics[0].partitions[0].errorCode == .none)
    }

    @Test func aProduceWithoutALeaderGetsNotLeader() throws {
        for broker in [2, 1] { cluster.stop(broker) }
        cluster.pass(.seconds(1))
        #expect(try client.produce(to: 3) == .notLeaderOrFollower)
    }
}
