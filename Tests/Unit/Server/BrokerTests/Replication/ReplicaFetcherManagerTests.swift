import MartletBytes
import MartletKafkaConnections
import MartletKafkaProtocol
import MartletMetadata
import MartletRuntime
import MartletScriptedLinks
import Testing

@testable import MartletBroker
@testable import MartletBrokerCore

/// Whole followers against leaders in memory, over a loop without sockets.
@Suite struct ReplicaFetcherManagerTests {
    private let loop = ScriptedLoop()
    private let manager: ReplicaFetcherManager

    init() {
        manager = ReplicaFetcherManager(
            ReplicaFetcher.Environment(
                loop: loop, cluster: ClusterIdentity(), node: 1, plan: FetchPlan.Settings(),
                requestTimeout: .seconds(30)),
            listeners: InterBrokerListeners(chosen: nil, own: ["CLIENTS", "BROKERS"]))
    }

    private func log(_ values: ClosedRange<Int64>, epoch: Int32 = 1, start: Int64 = 0) -> FakeLog {
        var log = FakeLog(start: start)
        log.append(values, epoch: epoch)
        return log
    }

    private func image(_ leaders: FakeLeader..., epoch: BrokerEpoch = 70, isFenced: Bool = false) throws -> ClusterImage
    {
        try ReplicaFetcherManagerTests.image(leaders, epoch: epoch, isFenced: isFenced)
    }

    static func image(_ leaders: [FakeLeader], epoch: BrokerEpoch = 70, isFenced: Bool = false) throws -> ClusterImage {
        try image(at: leaders.map(\.address), epoch: epoch, isFenced: isFenced)
    }

    /// An image in which this broker is 1, and those at the addresses are 2, 3 and so on.
    static func image(
        at addresses: [BrokerAddress], epoch: BrokerEpoch = 70, isFenced: Bool = false
    ) throws -> ClusterImage {
        var delta = ClusterDelta(base: .empty)
        let addresses = [BrokerAddress(host: "here", port: 1)] + addresses
        for (index, address) in addresses.enumerated() {
            let endpoint = BrokerEndpoint(
                listener: "BROKERS", host: address.host, port: address.port, securityProtocol: 0)
            let registration = BrokerRegistrationRecord(
                brokerId: NodeID(Int32(index + 1)), brokerEpoch: epoch, incarnationId: UUID(high: 1, low: 1),
                endpoints: [endpoint], rack: nil, features: [], logDirectories: [], isFenced: isFenced && index > 0)
            try delta.replay(
                .brokerRegistration(registration), at: MetadataPosition(offset: Int64(index), controllerEpoch: 1))
        }
        return delta.image
    }

    @Test func recordsAreCopiedAndAcknowledged() throws {
        let leader = FakeLeader(loop, logs: [0: log(1...5), 1: FakeLog()])
        manager.update(try image(leader))
        let replicas = [FakeReplica(0, loop), FakeReplica(1, loop)]
        for replica in replicas { manager.becameFollower(replica, of: 2) }
        #expect(loop.run { replicas[0].log == leader.logs[0] && leader.progress[0] == 5 })
        leader.append(6...9, to: 1)
        let appended = loop.now
        #expect(loop.run { leader.progress[1] == 4 })
        #expect(loop.now == appended, "neither the records nor their acknowledgement waits for a timer")
        #expect(replicas[1].log == leader.logs[1] && replicas[1].highWatermark == 4)
        // Each request names what changed, and the follower.
        #expect(leader.fetches.map(\.named) == [[0, 1], [0], [1]])
        #expect(leader.fetches.allSatisfy { $0.replica == 1 && $0.replicaEpoch == 70 })
        #expect(manager.fetchers.count == 1 && leader.links.count == 1)
    }

    @Test func whatTheLeaderDoesNotHaveIsCut() {
        var own = log(1...5, epoch: 1)
        own.append(60...69, epoch: 2)
        var leaders = log(1...7, epoch: 1)
        leaders.append(8...9, epoch: 3)
        let leader = FakeLeader(loop, logs: [0: leaders])
        leader.epoch = 3
        let replica = FakeReplica(0, loop, log: own, epoch: 3)
        #expect(throws: Never.self) { manager.update(try image(leader)) }
        manager.becameFollower(replica, of: 2)
        #expect(loop.run { replica.log == leader.logs[0] })
        #expect(replica.cuts == [5])
    }

    /// A leader that is deposed may have records that are on their way to its disk.
    @Test func whatIsNotDurableYetIsComparedToo() throws {
        var leaders = log(1...5, epoch: 1)
        leaders.append(6...9, epoch: 2)
        let leader = FakeLeader(loop, logs: [0: leaders])
        leader.epoch = 2
        manager.update(try image(leader))
        let replica = FakeReplica(0, loop, log: log(1...5), epoch: 2)
        replica.isDiskStuck = true
        replica.log.append(60...61, epoch: 1)
        manager.becameFollower(replica, of: 2)
        loop.run(limit: .seconds(1))
        #expect(leader.fetches.isEmpty)
        replica.isDiskStuck = false
        #expect(loop.run { replica.log == leader.logs[0] })
        #expect(replica.cuts == [5])
    }

    @Test func aLogThatTheLeaderNoLongerHasBeginsAnew() throws {
        let leader = FakeLeader(loop, logs: [0: log(1...5, start: 100)])
        manager.update(try image(leader))
        let replica = FakeReplica(0, loop, log: log(1...3))
        manager.becameFollower(replica, of: 2)
        #expect(loop.run { replica.log == leader.logs[0] })
        #expect(replica.cuts == [100])
    }

    @Test func aSlowDiskHoldsUpNobodyElse() throws {
        let leader = FakeLeader(loop, logs: [0: FakeLog(), 1: FakeLog()])
        manager.update(try image(leader))
        let (slow, fast) = (FakeReplica(0, loop), FakeReplica(1, loop))
        for replica in [slow, fast] { manager.becameFollower(replica, of: 2) }
        slow.isDiskStuck = true
        leader.append(1...3, to: 0)
        #expect(loop.run { slow.log.end == 3 })
        let stuck = loop.now
        leader.append(1...3, to: 1)
        #expect(loop.run { leader.progress[1] == 3 })
        #expect(loop.now - stuck <= FetchPlan.maximumStoreWait)
        #expect(leader.progress[0] == 0)
        // The follower has nothing to do now, and the leader keeps its request until there are records.
        loop.run(limit: .milliseconds(5))
        let free = loop.now
        slow.isDiskStuck = false
        #expect(loop.run { leader.progress[0] == 3 })
        #expect(loop.now == free, "the acknowledgement does not wait for the request that is in flight")
    }

    @Test func damagedRecordsAreFetchedAgain() throws {
        let leader = FakeLeader(loop, logs: [0: log(1...5)])
        manager.update(try image(leader))
        let replica = FakeReplica(0, loop)
        replica.damagedResponses = 3
        manager.becameFollower(replica, of: 2)
        #expect(loop.run { replica.log == leader.logs[0] })
    }

    @Test func metadataThatIsAheadOfTheLeaderIsWaitedFor() throws {
        let leader = FakeLeader(loop, logs: [0: log(1...5), 1: log(1...5)])
        manager.update(try image(leader))
        let replicas = [FakeReplica(0, loop, epoch: 2), FakeReplica(1, loop, epoch: 1)]
        for replica in replicas { manager.becameFollower(replica, of: 2) }
        #expect(loop.run { replicas[1].log == leader.logs[1] })
        loop.run(limit: .milliseconds(50))
        #expect(replicas[0].log.records.isEmpty)
        // Now the other one is behind, until it gets the metadata.
        leader.epoch = 2
        #expect(loop.run { replicas[0].log == leader.logs[0] })
        leader.append(6...9, to: 1)
        loop.run(limit: .milliseconds(50))
        #expect(replicas[1].log.end == 5)
        replicas[1].leaderEpoch = 2
        manager.becameFollower(replicas[1], of: 2)
        let news = loop.now
        #expect(loop.run { replicas[1].log == leader.logs[1] })
        #expect(loop.now == news)
    }

    @Test func aLostSessionIsReplaced() throws {
        let leader = FakeLeader(loop, logs: [0: log(1...5), 1: FakeLog()])
        manager.update(try image(leader))
        let replicas = [FakeReplica(0, loop), FakeReplica(1, loop)]
        for replica in replicas { manager.becameFollower(replica, of: 2) }
        #expect(loop.run { leader.progress[0] == 5 })
        leader.forgetSessions()
        #expect(loop.run(limit: .seconds(1)) { leader.fetches.last?.sessionEpoch == 0 })
        leader.append(1...2, to: 1)
        #expect(loop.run { replicas[1].log == leader.logs[1] })
    }

    @Test func aLeaderThatStartsAgainIsFoundAgain() throws {
        let leader = FakeLeader(loop, logs: [0: log(1...5)])
        manager.update(try image(leader))
        let replica = FakeReplica(0, loop)
        manager.becameFollower(replica, of: 2)
        #expect(loop.run { leader.progress[0] == 5 })
        leader.stop()
        loop.run(limit: .seconds(60))
        let attempts = loop.connects.count
        #expect((10...100).contains(attempts))
        // The broker comes back on another port.
        let successor = FakeLeader(loop, port: 9093, logs: [0: log(1...7)])
        manager.update(try image(successor, epoch: 71))
        let back = loop.now
        #expect(loop.run { replica.log == successor.logs[0] })
        #expect(loop.now == back, "the wait after the last failure is over")
        #expect(successor.fetches.first?.replicaEpoch == 71)
        // A fenced broker is left alone.
        manager.update(try image(successor, epoch: 71, isFenced: true))
        let connects = loop.connects.count
        successor.stop()
        loop.run(limit: .seconds(10))
        #expect(loop.connects.count == connects)
    }

    @Test func aReplicaGoesToItsNewLeaderWhenItsLogIsQuiet() throws {
        let first = FakeLeader(loop, logs: [0: log(1...5)])
        let second = FakeLeader(loop, port: 9093, logs: [0: log(1...9)])
        manager.update(try image(first, second))
        let replica = FakeReplica(0, loop)
        replica.isDiskStuck = true
        manager.becameFollower(replica, of: 2)
        #expect(loop.run { replica.log.end == 5 })
        manager.becameFollower(replica, of: 3)
        #expect(Array(manager.fetchers.keys) == [3])
        loop.run(limit: .seconds(1))
        #expect(second.fetches.isEmpty && first.links.isEmpty)
        replica.isDiskStuck = false
        #expect(loop.run { replica.log == second.logs[0] })
        manager.becameLeader(replica)
        #expect(manager.fetchers.isEmpty)
        loop.run(limit: .seconds(1))
        #expect(second.links.isEmpty)
    }

    @Test func listenersAreChosenByNameOrOrder() throws {
        let leader = FakeLeader(loop, logs: [:])
        let broker = try #require(try image(leader).brokers[2])
        #expect(InterBrokerListeners(chosen: nil, own: ["CLIENTS", "BROKERS"]).address(of: broker) == leader.address)
        #expect(InterBrokerListeners(chosen: "CLIENTS", own: ["CLIENTS", "BROKERS"]).address(of: broker) == nil)
    }
}
