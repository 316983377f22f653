import MartletKafkaMessages
import MartletKafkaProtocol
import Testing

/// Requests that name something twice get a response as by Apache Kafka 4.3.
@Suite struct RepeatedNamesTests {
    private let client: ClusterClient

    init() throws {
        client = try ClusterClient(of: SimulatedCluster(seed: 1, brokers: 1))
        try client.createTopic(on: [1])
        for _ in 1...3 { #expect(try client.produce(to: 1) == .none) }
    }

    @Test func aGroupIsDeletedOnce() throws {
        var request = DeleteGroupsRequest()
        request.groupsNames = ["a", "b", "a"]
        #expect(try client.call(1, request, 2...2).results.map(\.groupId).sorted() == ["a", "b"])
    }

    @Test func theLastOffsetOfDeleteRecordsCounts() throws {
        var request = DeleteRecordsRequest()
        request.topics = [3, 1].map { (offset: Int64) in
            var topic = DeleteRecordsRequest.DeleteRecordsTopic()
            (topic.name, topic.partitions) = ("t", [.init()])
            topic.partitions[0].offset = offset
            return topic
        }
        request.timeoutMs = 10_000
        #expect(try client.call(1, request, 2...2).topics.map { $0.partitions.map(\.lowWatermark) } == [[1]])
    }

    @Test func listOffsetsRefusesAPartitionOfTwoTopicEntries() throws {
        var topic = ListOffsetsRequest.ListOffsetsTopic()
        (topic.name, topic.partitions) = ("t", [.init()])
        var request = ListOffsetsRequest()
        (request.replicaId, request.topics) = (-1, [topic, topic])
        let errors = try client.call(1, request, 7...7).topics.map { $0.partitions.map(\.errorCode) }
        #expect(errors == [[ErrorCode.invalidRequest]])
    }

    @Test func theLastDirectoryOfAReplicaCounts() throws {
        var request = AlterReplicaLogDirsRequest()
        request.dirs = ["/absent", "/data"].map { path in
            var directory = AlterReplicaLogDirsRequest.AlterReplicaLogDir()
            (directory.path, directory.topics) = (path, [.init()])
            (directory.topics[0].name, directory.topics[0].partitions) = ("t", [0])
            return directory
        }
        #expect(try client.call(1, request, 2...2).results.map { $0.partitions.map(\.errorCode) } == [[.none]])
    }
}
