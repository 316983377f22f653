import MartletBytes
import MartletConfiguration
import MartletFiles
import MartletKafkaMessages
import MartletKafkaProtocol
import MartletLogging
import MartletMetadata
import MartletRuntime
import MartletTestSupport
import Synchronization
import Testing

@testable import MartletBroker
@testable import MartletControlPlane

/// Collects log lines without their time.
final class Lines: LogSink {
    private let stored = Mutex<[String]>([])
    var all: [String] { stored.withLock { $0 } }

    func write(_ line: [UInt8]) {
        let text = String(decoding: line.dropLast(), as: UTF8.self)
        stored.withLock { $0.append(String(text.drop { $0 != " " }.dropFirst())) }
    }

    func contains(_ parts: String...) -> Bool { all.contains { line in parts.allSatisfy(line.contains) } }
}

@Suite struct MetadataNewsTests {
    private let lines = Lines()
    private let id = UUID(high: 1, low: 1)

    private func news(level: LogLevel = .info) -> MetadataChangeLogger {
        MetadataChangeLogger(Logger(label: "controller", system: LogSystem(sink: lines, level: level)))
    }

    private func delta(_ records: [MetadataRecord], over base: ClusterImage = .empty) throws -> ClusterDelta {
        var delta = ClusterDelta(base: base)
        try delta.replay(
            MetadataBatch(firstOffset: base.position.offset + 1, controllerEpoch: 1, time: 0, records: records))
        return delta
    }

    private func topic(_ name: String, _ id: UUID, partitions: Range<Int32> = 0..<1) -> [MetadataRecord] {
        let state = PartitionState(
            replicas: [1], directories: [.zero], inSyncReplicas: [1], leader: 1)
        let rows = partitions.map { PartitionRecord(topicId: id, partition: $0, state: state) }
        return (partitions.first == 0 ? [.topic(TopicRecord(name: name, id: id))] : []) + rows.map { .partition($0) }
    }

    private func setting(_ resource: ConfigurationResource, _ key: String, _ value: String?) -> MetadataRecord {
        .configuration(ConfigurationRecord(resource: resource, key: key, value: value))
    }

    @Test func onlyAnElectionThatMayLoseRecordsIsAnError() throws {
        func partition(_ index: Int32, on replicas: [NodeID], inSync: [NodeID]) -> MetadataRecord {
            let state = PartitionState(
                replicas: replicas, directories: replicas.map { _ in UUID.zero }, inSyncReplicas: inSync,
                leader: inSync[0])
            return .partition(PartitionRecord(topicId: id, partition: index, state: state))
        }
        var news = news(level: .error)
        let rows = (Int32(0)..<3).map { partition($0, on: [1, 2, 3], inSync: [1, 2]) }
        let made = try delta([.topic(TopicRecord(name: "t", id: id))] + rows)
        let (clean, unclean) = (partition(0, on: [1, 2, 3], inSync: [2]), partition(1, on: [1, 2, 3], inSync: [3]))
        let moved = partition(2, on: [3], inSync: [3])
        news.record(try delta([clean, unclean, moved], over: made.image), at: 0)
        #expect(lines.all.count == 1 && lines.contains("ERROR", "count=1 partitions=t-1"))
    }

    @Test func changesOfInSyncReplicasAreSummedByBroker() throws {
        func partitions(inSync: [[NodeID]]) -> [MetadataRecord] {
            inSync.enumerated().map { index, inSync in
                let state = PartitionState(
                    replicas: [1, 2, 3], directories: [.zero, .zero, .zero], inSyncReplicas: inSync, leader: 1)
                return .partition(PartitionRecord(topicId: id, partition: Int32(index), state: state))
            }
        }
        var news = news()
        let rows = partitions(inSync: [[1, 2, 3], [1, 2, 3], [1, 3]])
        let made = try delta([.topic(TopicRecord(name: "t", id: id))] + rows)
        news.record(try delta(partitions(inSync: [[1, 2], [1], [1, 2]]), over: made.image), at: 0)
        #expect(lines.all.count == 1)
        #expect(
            lines.contains(
                #"left="broker 2 in 1 partition, broker 3 in 3 partitions""#, #"joined="broker 2 in 1 partition""#))
    }

    @Test func eachChangeIsTold() throws {
        var news = news()
        let made = try delta(topic("t", id, partitions: 0..<2) + [setting(.topic("t"), "retention.ms", "5")])
        news.record(made, at: 0)
        let grown = try delta(topic("t", id, partitions: 2..<3), over: made.image)
        news.record(grown, at: 0)
        let altered = try delta(
            [
                setting(.topic("t"), "retention.ms", nil), setting(.topic("t"), "segment.bytes", "1048576"),
                .leaderEpochRise(LeaderEpochRiseRecord(brokerId: 1)),
            ], over: grown.image)
        news.record(altered, at: 0)
        let removed = try delta([.topicRemoval(TopicRemovalRecord(topicId: id))], over: altered.image)
        news.record(removed, at: 0)
        #expect(
            lines.all == [
                "INFO controller: created topic topic=t id=\(id) partitions=2 settings=\"retention.ms=5\"",
                "INFO controller: added partitions topic=t partitions=3 before=2",
                "INFO controller: changed configuration resource=topic name=t "
                    + "settings=\"retention.ms removed, segment.bytes=1048576\"",
                "INFO controller: deleted topic topic=t partitions=3",
            ])
    }

    @Test func secretsAreNotTold() throws {
        var news = news()
        let records = [
            setting(.allBrokers, "ssl.key.password", "xyzzy"), setting(.allBrokers, "log.retention.ms", "7"),
            setting(.allBrokers, "not.a.key", "plugh"),
        ]
        news.record(try delta(records), at: 0)
        #expect(
            lines.all == [
                "INFO controller: changed configuration resource=broker name=(default) "
                    + "settings=\"log.retention.ms=7, not.a.key=[hidden], ssl.key.password=[hidden]\""
            ])
    }

    @Test func quotasAreTold() throws {
        var news = news()
        let entity = ClientQuotaEntity([.init(kind: .user, name: nil), .init(kind: .clientId, name: "c")])
        let record = ClientQuotaRecord(entity: entity, key: "producer_byte_rate", value: 1024)
        news.record(try delta([.clientQuota(record)]), at: 0)
        #expect(
            lines.all == [
                "INFO controller: changed quotas entity=\"user=(default), client-id=c\" "
                    + "quotas=\"producer_byte_rate=1024.0\""
            ])
    }

    @Test func aThousandTopicsAreAFewLines() throws {
        var news = news()
        let records = (1...1_000).flatMap { topic("t\($0)", UUID(high: 2, low: UInt64($0))) }
        news.record(try delta(records), at: 0)
        news.settle(at: 1_000)
        #expect(lines.all.count == 11)
        #expect(lines.all.last == "INFO controller: created topic, further lines omitted count=990")
    }
}

/// Tests of a broker's log lines. Other tests write to the same log, so unique names identify the lines.
@Suite(.serialized) final class BrokerLogTests {
    let lines = Lines()

    init() {
        LogSystem.shared.setSink(lines)
        for label in ["group", "broker"] { LogSystem.shared.setLevel(.debug, for: label) }
    }

    deinit {
        for label in ["group", "broker"] { LogSystem.shared.setLevel(nil, for: label) }
        LogSystem.shared.setSink(FileDescriptorSink.standardError)
    }

    func start(_ path: String) throws -> BrokerServer {
        var input = ConfigurationInput()
        input.arguments = [
            .init(key: "listeners", value: "LOGTEST://127.0.0.1:0"), .init(key: "log.dirs", value: path),
            .init(key: "listener.security.protocol.map", value: "LOGTEST:PLAINTEXT"),
            .init(key: "inter.broker.listener.name", value: "LOGTEST"),
            .init(key: "martlet.shards", value: "1"), .init(key: "offsets.topic.num.partitions", value: "3"),
            .init(key: "group.initial.rebalance.delay.ms", value: "0"),
        ]
        return try BrokerServer.start(BrokerConfiguration(input))
    }

    func client(_ server: BrokerServer) throws -> WireClient {
        try WireClient(port: try #require(server.endpoints.first).port)
    }

    @Test func aStartSaysWhetherTheStopWasClean() throws {
        let directory = try TemporaryDirectory()
        var server = try start(directory.path)
        #expect(lines.contains("INFO broker: started", "data=\(directory.path) clean=true logs=0 seconds="))
        let client = try client(server)
        try client.createTopic("log-start")
        let size = try client.produce([UInt8](repeating: 1, count: 12_347), to: "log-start").batchSize
        server.stop()
        server = try start(directory.path)
        #expect(lines.contains("INFO broker: started", "data=\(directory.path) clean=true logs=1 seconds="))
        server.stop()
        for name in [".kafka_cleanshutdown", "recovery-point-offset-checkpoint"] {
            try RealFileSystem().removeFile("\(directory.path)/\(name)")
        }
        let recovered = "recovered after a stop that was not clean logs=1 checked-bytes=\(size) seconds="
        #expect(!lines.contains(recovered))
        server = try start(directory.path)
        #expect(lines.contains("INFO broker: \(recovered)"))
        #expect(lines.contains("INFO broker: started", "data=\(directory.path) clean=false logs=1 seconds="))
        server.stop()
    }

    @Test func theCoordinatorsOfAllShardsAreLoggedInOneLine() throws {
        let cluster = try SimulatedCluster(seed: 1, brokers: 1) { _ in
            ["martlet.shards": "3", "offsets.topic.num.partitions": "41", "offsets.topic.replication.factor": "1"]
        }
        var request = FindCoordinatorRequest()
        request.key = "g"
        _ = try ClusterClient(of: cluster).call(1, request, 3...3)
        cluster.pass(.seconds(5))
        cluster.stop(1)
        try cluster.start(1)
        cluster.pass(.seconds(5))
        #expect(lines.all.count { $0.contains("INFO group: loaded coordinators partitions=41 groups=0 seconds=") } == 2)
    }

    @Test func groupsAreTold() throws {
        let directory = try TemporaryDirectory()
        let server = try start(directory.path)
        defer { server.stop() }
        let client = try client(server)
        try client.findCoordinator(of: "log-group")
        #expect(lines.contains("DEBUG broker: connection opened", "listener=LOGTEST"))
        let joined = try client.join("log-group")
        #expect(joined.errorCode == .none)
        #expect(lines.contains("DEBUG group: joined group=log-group", "member=\(joined.memberId)", "client=test"))
        #expect(lines.contains("INFO group: rebalanced group=log-group generation=1 members=1 because="))
        var leave = LeaveGroupRequest()
        leave.groupId = "log-group"
        leave.memberId = joined.memberId
        #expect(try client.call(leave, version: 2).errorCode == .none)
        #expect(lines.contains("DEBUG group: left group=log-group", "member=\(joined.memberId)"))
        #expect(lines.contains("INFO group: rebalanced group=log-group generation=2 members=0 because="))
        var delete = DeleteGroupsRequest()
        delete.groupsNames = ["log-group"]
        #expect(try client.call(delete, version: 2).results.first?.errorCode == ErrorCode.none)
        #expect(lines.contains("INFO group: deleted group=log-group"))
    }

    @Test func whoClosesAConnectionIsTold() throws {
        let directory = try TemporaryDirectory()
        let server = try start(directory.path)
        defer { server.stop() }
        do { try client(server).createTopic("log-closed") }
        let other = try client(server)
        while !lines.contains("DEBUG broker: connection closed", "listener=LOGTEST") {
            _ = try other.call(ApiVersionsRequest(), version: 0)
        }
        #expect(lines.contains("INFO controller: created topic topic=log-closed", "partitions=1"))
    }
}
