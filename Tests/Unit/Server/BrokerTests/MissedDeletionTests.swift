import MartletBytes
import MartletFiles
import MartletKafkaMessages
import MartletKafkaProtocol
import MartletLogModels
import MartletMetadata
import MartletRuntime
import Testing

/// A replica that becomes the leader does not serve what was deleted while it was away, or before it existed.
@Suite struct MissedDeletionTests {
    private let cluster: SimulatedCluster
    private let client: ClusterClient

    init() throws {
        cluster = try SimulatedCluster(seed: 1, brokers: 3) { _ in ["log.cleaner.backoff.ms": "100"] }
        client = try ClusterClient(of: cluster)
    }

    private func produce(_ records: Keyed...) throws {
        let options = KeyedOptions(timestamp: cluster.simulation.wallTime.timestamp)
        #expect(try client.produce(batch: keyedBatch(records, options), to: 1) == .none)
    }

    @Test func aNewReplicaStartsInsideTheBatchWhereTheLeaderDoes() throws {
        try client.createTopic(on: [1])
        try produce(Keyed("a", "0"), Keyed("b", "1"), Keyed("c", "2"), Keyed("d", "3"))
        var partition = DeleteRecordsRequest.DeleteRecordsPartition()
        partition.offset = 3
        var topic = DeleteRecordsRequest.DeleteRecordsTopic()
        (topic.name, topic.partitions) = ("t", [partition])
        var request = DeleteRecordsRequest()
        (request.topics, request.timeoutMs) = ([topic], 10_000)
        #expect(try client.call(1, request, 2...2).topics.flatMap(\.partitions).map(\.lowWatermark) == [3])
        try client.move(to: [2])
        cluster.kill(2)
        try cluster.start(2)
        cluster.pass(.seconds(1))
        #expect(try client.fetch(from: 2, of: 2).error == .offsetOutOfRange)
        #expect(try client.fetch(from: 3, of: 2).recordBytes > 0)
    }

    @Test(arguments: [true, false]) func aReplicaThatWasMovedAwayAndBackIsReplicatedAnew(isKilled: Bool) throws {
        let settings = [
            "cleanup.policy": "compact", "segment.ms": "100", "min.cleanable.dirty.ratio": "0",
            "delete.retention.ms": "100",
        ]
        try client.createTopic(on: [1, 2, 3], settings: settings)
        try produce(Keyed("deleted", "old"))
        if isKilled { cluster.kill(3) } else { try cluster.cutOff(3) }
        cluster.wait { cluster.isFenced(3) }
        try produce(Keyed("deleted", nil))
        try client.move(to: [1, 2])
        for number in 0..<10 {
            cluster.pass(.milliseconds(300))
            try produce(Keyed("counter", "\(number)"))
        }
        #expect(try client.keys(of: 1) == ["counter"])
        try client.beginMove(to: [1, 2, 3])
        if isKilled { try cluster.start(3) } else { try cluster.reconnect(3) }
        cluster.wait { cluster.partition("t")?.inSyncReplicas.count == 3 }
        try client.move(to: [3])
        cluster.pass(.seconds(1))
        #expect(try client.keys(of: 3) == ["counter"])
    }
}
