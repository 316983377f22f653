import MartletBroker
import MartletFiles
import MartletKafkaMessages
import MartletKafkaProtocol
import MartletRuntime
import MartletTesting
import Testing

/// Configuration and other admin requests, and the effects of the changes.
@Suite struct AdminTests {
    private func alter(
        _ client: WireClient, _ type: Int8, _ name: String, _ settings: [String: String?]
    ) throws -> [ErrorCode] {
        var resource = IncrementalAlterConfigsRequest.AlterConfigsResource()
        resource.resourceType = type
        resource.resourceName = name
        resource.configs = settings.map { key, value in
            var config = IncrementalAlterConfigsRequest.AlterableConfig()
            config.name = key
            config.configOperation = value == nil ? 1 : 0
            config.value = value
            return config
        }
        var request = IncrementalAlterConfigsRequest()
        request.resources = [resource]
        return try client.call(request, version: 1).responses.map(\.errorCode)
    }

    private func describe(
        _ client: WireClient, _ type: Int8, _ name: String, _ key: String
    ) throws -> DescribeConfigsResponse.DescribeConfigsResourceResult? {
        var resource = DescribeConfigsRequest.DescribeConfigsResource()
        resource.resourceType = type
        resource.resourceName = name
        resource.configurationKeys = [key]
        var request = DescribeConfigsRequest()
        request.resources = [resource]
        request.includeSynonyms = true
        return try client.call(request, version: 4).results.first?.configs.first
    }

    private let topic: Int8 = 2
    private let broker: Int8 = 4

    @Test func aCursorInADeletedTopicSkipsNothingOfTheNextTopic() throws {
        let server = try TestBroker(settings: [:])
        defer { server.stop() }
        let client = try WireClient(port: server.port)
        try client.createTopic("next", partitions: 3)
        let request = DescribeTopicPartitionsRequest(
            topics: [.init(name: "deleted"), .init(name: "next")], responsePartitionLimit: 10,
            cursor: .init(topicName: "deleted", partitionIndex: 2))
        let topics = try client.call(request, version: 0).topics
        #expect(topics.map(\.errorCode) == [.unknownTopicOrPartition, .none])
        #expect(topics.last?.partitions.map(\.partitionIndex) == [0, 1, 2])
    }

    @Test(arguments: [1, 3]) func aTopicsLimitCountsFromTheResponseOn(shards: Int) throws {
        let server = try TestBroker(settings: ["martlet.shards": "\(shards)"])
        defer { server.stop() }
        let client = try WireClient(port: server.port)
        try client.createTopic("t", partitions: 6)
        let value = [UInt8](repeating: 1, count: 500)
        #expect(try alter(client, topic, "t", ["max.message.bytes": "200"]) == [.none])
        for partition in Int32(0)..<6 {
            #expect(try client.produce(value, to: "t", partition: partition).error == .messageTooLarge)
        }
        #expect(try alter(client, topic, "t", ["max.message.bytes": nil]) == [.none])
        for partition in Int32(0)..<6 {
            #expect(try client.produce(value, to: "t", partition: partition).error == .none)
        }
    }

    @Test func theBrokersLimitIsTheTopicsDefaultAndThisBrokerIsStrongerThanAll() throws {
        let server = try TestBroker(settings: ["message.max.bytes": "5000"])
        defer { server.stop() }
        let client = try WireClient(port: server.port)
        try client.createTopic("t")
        func isTaken(_ count: Int) throws -> Bool {
            try client.produce([UInt8](repeating: 1, count: count), to: "t").error == .none
        }
        #expect(try isTaken(1000))
        #expect(try alter(client, broker, "", ["message.max.bytes": "900"]) == [.none])
        #expect(try !isTaken(1000))
        #expect(try alter(client, broker, "1", ["message.max.bytes": "2000"]) == [.none])
        #expect(try isTaken(1000))
        #expect(try !isTaken(3000))
        let described = try #require(try describe(client, topic, "t", "max.message.bytes"))
        #expect(described.value == "2000")
        #expect(described.synonyms.map(\.source) == [2, 3, 4, 5])
        #expect(try alter(client, broker, "", ["message.max.bytes": nil]) == [.none])
        #expect(try alter(client, broker, "1", ["message.max.bytes": nil]) == [.none])
        #expect(try isTaken(3000))
    }

    @Test func whatWasSetIsThereAfterARestart() throws {
        let server = try TestBroker()
        defer { server.stop() }
        var client: WireClient? = try WireClient(port: server.port)
        try client?.createTopic("t")
        #expect(try client.map { try alter($0, topic, "t", ["retention.ms": "77"]) } == [.none])
        #expect(try client.map { try alter($0, broker, "1", ["message.max.bytes": "300"]) } == [.none])
        #expect(try client.map { try alter($0, 16, "m", ["interval.ms": "60000"]) } == [.none])
        client = nil
        server.stop(keepingData: true)
        try server.start()
        let again = try WireClient(port: server.port)
        #expect(try describe(again, topic, "t", "retention.ms")?.value == "77")
        #expect(try describe(again, broker, "1", "message.max.bytes")?.configSource == 2)
        #expect(try describe(again, 16, "m", "interval.ms")?.value == "60000")
        #expect(try again.produce([UInt8](repeating: 1, count: 500), to: "t").error == .messageTooLarge)
        let listed = try again.call(ListConfigResourcesRequest(), version: 1)
        #expect(
            Set(listed.configResources.map { "\($0.resourceType) \($0.resourceName)" }) == [
                "2 t", "4 1", "8 1", "16 m",
            ])
    }

    @Test(arguments: [1, 3]) func newPartitionsTakeRecordsFromTheResponseOn(shards: Int) throws {
        let server = try TestBroker(settings: ["martlet.shards": "\(shards)"])
        defer { server.stop() }
        let client = try WireClient(port: server.port)
        try client.createTopic("t")
        var row = CreatePartitionsRequest.CreatePartitionsTopic()
        row.name = "t"
        row.count = 7
        row.assignments = nil
        var request = CreatePartitionsRequest()
        request.topics = [row]
        #expect(try client.call(request, version: 3).results.map(\.errorCode) == [.none])
        for partition in Int32(0)..<7 { #expect(try client.produce([1], to: "t", partition: partition).error == .none) }
        #expect(try client.produce([1], to: "t", partition: 7).error == .unknownTopicOrPartition)
    }

    @Test(arguments: [1, 3]) func epochsEndWhereTheNextBegins(shards: Int) throws {
        let server = try TestBroker(settings: ["martlet.shards": "\(shards)"])
        defer { server.stop() }
        var client: WireClient? = try WireClient(port: server.port)
        try client?.createTopic("t", partitions: 3)
        for _ in 0..<4 { _ = try client?.produce([1], to: "t", partition: 2) }
        client = nil
        server.stop(keepingData: true)
        try server.start()
        let again = try WireClient(port: server.port)
        _ = try again.produce([1], to: "t", partition: 2)
        func end(of epoch: Int32) throws -> OffsetForLeaderEpochResponse.EpochEndOffset? {
            var partition = OffsetForLeaderEpochRequest.OffsetForLeaderPartition()
            partition.partition = 2
            partition.leaderEpoch = epoch
            var row = OffsetForLeaderEpochRequest.OffsetForLeaderTopic()
            row.topic = "t"
            row.partitions = [partition]
            var request = OffsetForLeaderEpochRequest()
            request.topics = [row]
            return try again.call(request, version: 4).topics.first?.partitions.first
        }
        let topics = try again.call(MetadataRequest(topics: nil), version: 12).topics
        let epoch = try #require(topics.first { $0.name == "t" }?.partitions.last?.leaderEpoch)
        #expect(try end(of: 0)?.endOffset == 4)
        #expect(try end(of: epoch)?.endOffset == 5)
        #expect(try end(of: epoch + 1)?.endOffset == -1)
    }

    @Test(arguments: [1, 3]) func aPartitionMovesToAnotherDirectoryWithItsRecords(shards: Int) throws {
        let root = try TemporaryDirectory()
        let paths = [root.path + "/one", root.path + "/two"]
        let server = try TestBroker(
            settings: ["martlet.shards": "\(shards)", "log.dirs": paths.joined(separator: ",")], directory: root.path)
        defer { server.stop() }
        let client = try WireClient(port: server.port)
        try client.createTopic("t", partitions: 2)
        for _ in 0..<20 { _ = try client.produce([UInt8](repeating: 1, count: 200), to: "t", partition: 1) }
        let source = try #require(try places(client).firstIndex { $0.contains(1) })
        let target = 1 - source
        #expect(try client.move("t", partition: 1, to: "/no/such") == [.logDirNotFound])
        #expect(try client.move("t", partition: 1, to: paths[source]) == [.none])
        #expect(try client.move("t", partition: 1, to: paths[target]) == [.none])
        try awaitMove(client, to: target)
        #expect(try places(client)[source].contains(1) == false)
        #expect(try client.fetch("t", partition: 1, from: 0).highWatermark == 20)
        #expect(try client.produce([1], to: "t", partition: 1).baseOffset == 20)
        server.stop(keepingData: true)
        try server.start()
        let again = try WireClient(port: server.port)
        #expect(try places(again)[target].contains(1))
        #expect(try again.fetch("t", partition: 1, from: 0).highWatermark == 21)
    }

    /// The readers are connected to different shards, of which only one has the partition.
    @Test func fetchesWaitForAPartitionBeforeAndAfterItsMove() throws {
        let root = try TemporaryDirectory()
        let paths = [root.path + "/one", root.path + "/two"]
        let server = try TestBroker(
            settings: ["martlet.shards": "3", "log.dirs": paths.joined(separator: ",")], directory: root.path)
        defer { server.stop() }
        let client = try WireClient(port: server.port)
        try client.createTopic("t", partitions: 2)
        let readers = try (0..<3).map { _ in try WireClient(port: server.port) }
        let target = 1 - (try #require(try places(client).firstIndex { $0.contains(1) }))
        for reader in readers { try reader.sendFetch("t", partition: 1, from: 0, maximumWait: 60_000) }
        #expect(try client.move("t", partition: 1, to: paths[target]) == [.none])
        try awaitMove(client, to: target)
        for reader in readers { #expect(try reader.receiveFetched().records.isEmpty) }
        for reader in readers { try reader.sendFetch("t", partition: 1, from: 0, maximumWait: 60_000) }
        #expect(try client.produce([1], to: "t", partition: 1).error == .none)
        for reader in readers { #expect(try !reader.receiveFetched().records.isEmpty) }
    }

    @Test(arguments: [1, 3]) func aMoveKeepsToItsLimitOfBytes(shards: Int) throws {
        let root = try TemporaryDirectory()
        let paths = [root.path + "/one", root.path + "/two"]
        let server = try TestBroker(
            settings: ["martlet.shards": "\(shards)", "log.dirs": paths.joined(separator: ",")], directory: root.path)
        defer { server.stop() }
        let client = try WireClient(port: server.port)
        try client.createTopic("t", partitions: 2)
        var bytes = 0
        for _ in 0..<30 {
            bytes += try client.produce([UInt8](repeating: 1, count: 10_000), to: "t", partition: 1).batchSize
        }
        let target = 1 - (try #require(try places(client).firstIndex { $0.contains(1) }))
        let rate = 400_000
        #expect(try alter(client, broker, "", ["replica.alter.log.dirs.io.max.bytes.per.second": "\(rate)"]) == [.none])
        let start = MonotonicTime.current()
        #expect(try client.move("t", partition: 1, to: paths[target]) == [.none])
        try awaitMove(client, to: target)
        // The throttle applies to the whole copy. It ends before the partition is closed for the last part, which is
        // empty here.
        let least = Int64(bytes) * 1_000_000_000 / Int64(rate)
        #expect(MonotonicTime.current() - start >= .nanoseconds(least))
        #expect(try client.fetch("t", partition: 1, from: 0).highWatermark == 30)
    }

    /// The partitions in each log directory, without those that are being moved there.
    private func places(_ client: WireClient) throws -> [Set<Int32>] {
        var request = DescribeLogDirsRequest()
        request.topics = nil
        let response = try client.call(request, version: 5)
        #expect(response.results.allSatisfy { $0.errorCode == .none && $0.totalBytes > 0 && $0.usableBytes > 0 })
        return response.results.map { result in
            Set(result.topics.flatMap { $0.partitions.filter { !$0.isFutureKey }.map(\.partitionIndex) })
        }
    }

    /// Returns when the partition is served from its new directory, or after a minute.
    private func awaitMove(_ client: WireClient, to target: Int) throws {
        let end = MonotonicTime.current() + .seconds(60)
        func isServed() throws -> Bool { try client.fetch("t", partition: 1, from: 0).error == .none }
        while try !places(client)[target].contains(1) || !isServed(), MonotonicTime.current() < end {}
    }

    @Test func nobodyHasCredentials() throws {
        let server = try TestBroker()
        defer { server.stop() }
        let client = try WireClient(port: server.port)
        var request = DescribeUserScramCredentialsRequest()
        request.users = nil
        #expect(try client.call(request, version: 0).results.isEmpty)
        request.users = ["a", "b", "b"].map { name in
            var user = DescribeUserScramCredentialsRequest.UserName()
            user.name = name
            return user
        }
        let responses = try client.call(request, version: 0).results
        #expect(responses.map(\.errorCode) == [.resourceNotFound, .duplicateResource])
    }

    @Test func theMetadataHasThisBrokerAsItsVoter() throws {
        let server = try TestBroker()
        defer { server.stop() }
        let client = try WireClient(port: server.port)
        for version in Int16(0)...2 {
            var partition = DescribeQuorumRequest.PartitionData()
            partition.partitionIndex = 0
            var topic = DescribeQuorumRequest.TopicData()
            topic.topicName = "__cluster_metadata"
            topic.partitions = [partition]
            var request = DescribeQuorumRequest()
            request.topics = [topic]
            let response = try client.call(request, version: version)
            let row = try #require(response.topics.first?.partitions.first)
            #expect(row.leaderId == 1)
            #expect(row.currentVoters.map(\.replicaId) == [1])
            #expect(row.highWatermark > 0)
            #expect(response.nodes.map(\.nodeId) == (version == 2 ? [1] : []))
        }
    }
}
