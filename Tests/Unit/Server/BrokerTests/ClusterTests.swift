import MartletBroker
import MartletBytes
import MartletEtcdModels
import MartletFiles
import MartletKafkaMessages
import MartletKafkaProtocol
import MartletLogModels
import MartletMetadata
import MartletRuntime
import MartletSimulatedDisk
import MartletSimulator
import Testing

@testable import MartletBrokerCore

/// Brokers that share an etcd find out about each other. Everything runs on one thread, with a simulated clock.
@Suite struct ClusterTests {
    @Test(arguments: 1...5 as ClosedRange<UInt64>) func aKilledBrokerIsFencedAtOnce(seed: UInt64) throws {
        let cluster = try SimulatedCluster(seed: seed, brokers: 3)
        #expect(Set(cluster.image.brokers.keys) == [1, 2, 3])
        cluster.pass(.seconds(2))
        cluster.kill(1)
        #expect(cluster.wait { cluster.isFenced(1) } < 200)
        #expect(!cluster.isFenced(2) && !cluster.isFenced(3))
        try cluster.start(1)
        #expect(!cluster.isFenced(1))
    }

    /// A client asks who leads as soon as its connection to the leader has ended.
    @Test(arguments: 1...10 as ClosedRange<UInt64>) func nobodyIsSentBackToADeadLeader(seed: UInt64) throws {
        let cluster = try SimulatedCluster(seed: seed, brokers: 3)
        let client = try ClusterClient(of: cluster)
        try client.createTopic(on: [1, 2, 3])
        cluster.pass(.seconds(1))
        #expect(try client.leader(accordingTo: 2) == 1)
        cluster.kill(1)
        // Connections to it end within 8.2 ms, and others lead later.
        cluster.pass(.milliseconds(9))
        #expect([2, 3].contains(try client.leader(accordingTo: 2)))
    }

    /// One broker alone cannot tell a dead one from a firewall.
    @Test func theLeaseDecidesWhereThereIsNoSecondWitness() throws {
        let cluster = try SimulatedCluster(seed: 1, brokers: 2)
        cluster.pass(.seconds(6))
        cluster.kill(1)
        let time = cluster.wait { cluster.isFenced(1) }
        #expect((2_500...6_000).contains(time), "\(time) ms")
    }

    @Test func aStoppedBrokerLeavesTheClusterFirst() throws {
        let cluster = try SimulatedCluster(seed: 2, brokers: 3)
        cluster.stop(2)
        #expect(cluster.isFenced(2) && !cluster.isFenced(1) && !cluster.isFenced(3))
        try cluster.start(2)
        #expect(!cluster.isFenced(2))
    }

    @Test func nobodyIsFencedBecauseEtcdWasAway() throws {
        let cluster = try SimulatedCluster(seed: 3, brokers: 3)
        cluster.pass(.seconds(6))
        let epochs = cluster.image.brokers.mapValues(\.epoch)
        cluster.etcd.setAway(true)
        cluster.pass(.seconds(60))
        cluster.etcd.setAway(false)
        cluster.pass(.seconds(20))
        #expect(cluster.image.brokers.mapValues(\.epoch) == epochs)
        #expect(cluster.image.brokers.values.allSatisfy { !$0.isFenced })
    }

    @Test func aStartWaitsForEtcd() throws {
        let cluster = try SimulatedCluster(seed: 4, brokers: 1)
        cluster.etcd.setAway(true)
        let late = try cluster.begin(2)
        cluster.pass(.seconds(60))
        #expect(late.started == nil)
        cluster.etcd.setAway(false)
        cluster.wait { late.started != nil }
        #expect(try late.started?.get().count == 1)
    }

    /// A broker with other log directories is another one. It cannot take the id of one that is alive.
    @Test func twoBrokersCannotHaveOneID() throws {
        let cluster = try SimulatedCluster(seed: 5, brokers: 2)
        let second = try cluster.begin(1, data: "/other", address: "10.0.0.9")
        cluster.wait { second.started != nil }
        guard case .failure(let error)? = second.started else {
            Issue.record("it has started")
            return
        }
        #expect(error.kind == .identity && error.description.contains("cannot join"))
        #expect(!cluster.isFenced(1))
    }

    /// A copy of its machine has started with the same log directories, while the broker was paused.
    @Test func aReplacedBrokerEnds() throws {
        let cluster = try SimulatedCluster(seed: 6, brokers: 2)
        let first = try #require(cluster.brokers[1])
        cluster.copyDisk(1)
        let second = try cluster.begin(1, address: "10.0.0.9")
        first.setPaused(true)
        cluster.wait { second.started != nil }
        first.setPaused(false)
        cluster.wait { first.failure != nil }
        #expect(first.failure?.kind == .identity)
        #expect(try second.started?.get().count == 1)
        #expect(second.failure == nil)
    }

    /// Its directory was there when the broker started, and was removed since.
    @Test(arguments: 1...3 as ClosedRange<UInt64>) func aPartitionComesBackToABroker(seed: UInt64) throws {
        let cluster = try SimulatedCluster(seed: seed, brokers: 3)
        let client = try ClusterClient(of: cluster)
        try client.createTopic(on: [1, 2])
        #expect(try client.produce(to: 1) == .none)
        cluster.stop(2)
        try cluster.start(2)
        for _ in 1...3 {
            try client.move(to: [1, 3])
            try client.move(to: [1, 2])
            #expect(try client.produce(to: 1) == .none)
        }
    }

    /// All machines are shut down together, and those with etcd are the first.
    @Test(arguments: [0, 1, 60] as [Int64]) func aStopDoesNotWaitForEtcd(secondsAfterItsEnd: Int64) throws {
        let cluster = try SimulatedCluster(seed: 7, brokers: 3)
        let client = try ClusterClient(of: cluster)
        try client.createTopic(on: [1, 2, 3])
        #expect(try client.produce(to: 1) == .none)
        cluster.etcd.setAway(true)
        cluster.pass(.seconds(secondsAfterItsEnd))
        for id in 1...3 {
            let time = cluster.stop(id)
            #expect(time < 5_000, "\(time) ms")
        }
        cluster.etcd.setAway(false)
        for id in 1...3 { try cluster.start(id) }
        cluster.wait { cluster.partition("t")?.inSyncReplicas.count == 3 }
        let leader = try #require(cluster.partition("t")?.leader)
        #expect(try client.produce(to: Int(leader.rawValue)) == .none)
    }

    /// Others lead in its place, and what it took would be cut from its log later.
    @Test func aLeaderThatIsCutOffTakesNoRecords() throws {
        let cluster = try SimulatedCluster(seed: 8, brokers: 3)
        let client = try ClusterClient(of: cluster)
        try client.createTopic(on: [1, 2, 3])
        #expect(try client.produce(to: 1, acks: 1) == .none)
        try cluster.cutOff(1)
        #expect(try client.produce(to: 1, acks: 1) == .none)
        cluster.pass(.seconds(7))
        #expect(try client.produce(to: 1, acks: 1) == .notEnoughReplicas)
        try cluster.reconnect(1)
        cluster.wait { cluster.partition("t")?.inSyncReplicas.count == 3 }
        let leader = try #require(cluster.partition("t")?.leader)
        #expect(try client.produce(to: Int(leader.rawValue), acks: 1) == .none)
    }

    @Test func aBrokerThatIsShrinkingDoesNotSayThatItHasGrown() throws {
        let cluster = try SimulatedCluster(seed: 1, brokers: 1)
        let client = try ClusterClient(of: cluster)
        func move(to store: String?) throws -> String {
            var change = IncrementalAlterConfigsRequest.AlterableConfig()
            (change.name, change.value, change.configOperation) = (
                "martlet.metadata.store", store, store == nil ? 1 : 0
            )
            var resource = IncrementalAlterConfigsRequest.AlterConfigsResource()
            (resource.resourceType, resource.resourceName, resource.configs) = (4, "1", [change])
            var request = IncrementalAlterConfigsRequest()
            request.resources = [resource]
            let row = try #require(try client.call(1, request, 1...1).responses.first)
            return row.errorCode == .none ? "done" : row.errorMessage ?? ""
        }
        #expect(try move(to: nil) == "done" && move(to: "etcd://etcd:2379/test") == "done")
        cluster.etcd.setAway(true)
        #expect(try move(to: nil).contains("the move goes on"))
        #expect(try move(to: "etcd://etcd:2379/test").contains("moving the other way"))
    }

    @Test func aShareGroupIsResetOnlyWhileALeaderSaysWhatTheOffsetMeans() throws {
        let cluster = try SimulatedCluster(seed: 1, brokers: 2) { _ in
            ["offsets.topic.replication.factor": "2", "offsets.topic.num.partitions": "1", "min.insync.replicas": "1"]
        }
        let client = try ClusterClient(of: cluster)
        try client.createTopic(on: [2])
        #expect(try client.produce(to: 2) == .none)
        _ = try client.call(1, FindCoordinatorRequest(key: "workers"), 3...3)
        cluster.pass(.seconds(2))
        cluster.stop(2)
        cluster.pass(.seconds(2))
        func reset(to offset: Int64) throws -> ErrorCode {
            let topic = AlterShareGroupOffsetsRequest.AlterShareGroupOffsetsRequestTopic(
                topicName: "t", partitions: [.init(partitionIndex: 0, startOffset: offset)])
            return try client.call(1, AlterShareGroupOffsetsRequest(groupId: "workers", topics: [topic]), 0...0)
                .errorCode
        }
        #expect(try reset(to: 0) == .none)
        #expect(try reset(to: 1) == .coordinatorNotAvailable)
        try cluster.start(2)
        cluster.pass(.seconds(2))
        #expect(try reset(to: 1) == .none)
    }

    @Test func leadersGoOnWithoutEtcd() throws {
        let cluster = try SimulatedCluster(seed: 9, brokers: 3)
        let client = try ClusterClient(of: cluster)
        try client.createTopic(on: [1, 2, 3])
        // The followers have to learn of the topic first.
        cluster.pass(.seconds(1))
        cluster.etcd.setAway(true)
        cluster.pass(.seconds(20))
        #expect(try client.produce(to: 1, acks: 1) == .none)
        #expect(try client.produce(to: 1, acks: -1) == .none)
    }

    /// Its log directory notes each start, so that the next one knows that the directory was not emptied.
    @Test func brokersWithFullDisksStartAndLead() throws {
        let cluster = try SimulatedCluster(seed: 11, brokers: 2) { _ in
            ["min.insync.replicas": "2", "martlet.election.wait.ms": "0"]
        }
        let client = try ClusterClient(of: cluster)
        try client.createTopic(on: [1, 2])
        #expect(try client.produce(to: 1) == .none)
        for id in [2, 1] { cluster.stop(id) }
        cluster.withDisk(1) { $0.script(.open, on: "broker-incarnations.tmp", .full, times: .max) }
        for _ in 1...3 {
            try cluster.start(1)
            cluster.wait { cluster.partition("t")?.leader == 1 }
            // The broker has to learn of its election first.
            cluster.pass(.seconds(1))
            #expect(try ClusterClient(of: cluster).fetch(from: 0, of: 1).recordBytes > 0)
            cluster.stop(1)
        }
    }

    /// A producer keeps the log busy: whenever retention looks at it, a sync is under way.
    @Test func retentionIsEnforcedWhenASyncHasEnded() throws {
        let settings = [
            "log.retention.check.interval.ms": "10000", "log.initial.task.delay.ms": "10000",
            "martlet.disk.timeout.ms": "60000",
        ]
        let cluster = try SimulatedCluster(seed: 12, brokers: 1) { _ in settings }
        let client = try ClusterClient(of: cluster)
        try client.createTopic(on: [1], settings: ["segment.ms": "1", "retention.bytes": "1"])
        // The first batch of a segment makes the log itself sync. Others may go to the write-ahead log.
        func produceInNewSegment(aheadMs: Int64) throws -> ErrorCode {
            let options = KeyedOptions(timestamp: cluster.simulation.wallTime.timestamp + aheadMs)
            return try client.produce(batch: keyedBatch([Keyed("a", "1")], options), to: 1)
        }
        for aheadMs: Int64 in [10, 20] { #expect(try produceInNewSegment(aheadMs: aheadMs) == .none) }
        cluster.brokers[1]?.setSyncsHanging(true)
        #expect(try produceInNewSegment(aheadMs: 30) == .requestTimedOut)
        cluster.pass(.seconds(1))
        #expect(try client.fetch(from: 0, of: 1).error == .none)
        cluster.brokers[1]?.setSyncsHanging(false)
        cluster.pass(.seconds(1))
        #expect(try client.fetch(from: 0, of: 1).error == .offsetOutOfRange)
    }

    /// The leader's disk fails. Others lead, and it does not come back into the in-sync replicas before a restart.
    @Test func aFailedDiskIsLeftToOthers() throws {
        let cluster = try SimulatedCluster(seed: 10, brokers: 3)
        let client = try ClusterClient(of: cluster)
        try client.createTopic(on: [1, 2, 3])
        try client.createTopic("alone", on: [1])
        #expect(try client.produce(to: 1) == .none)
        cluster.withDisk(1) { $0.script(.sync, on: ".log", .broken) }
        #expect(try client.produce(to: 1) == .kafkaStorageError)
        cluster.wait { cluster.partition("t").map { $0.leader != 1 && !$0.inSyncReplicas.contains(1) } ?? false }
        let leader = try #require(cluster.partition("t")?.leader)
        cluster.wait { (try? client.produce(to: Int(leader.rawValue))) == ErrorCode.none }
        cluster.pass(.seconds(10))
        #expect(cluster.partition("t")?.inSyncReplicas.sorted() == [2, 3])
        #expect(cluster.partition("alone")?.leader == 1)
        cluster.kill(1)
        try cluster.start(1)
        cluster.wait { cluster.partition("t")?.inSyncReplicas.count == 3 }
    }
}
