import MartletBytes
import MartletClocks
import MartletKafkaMessages
import MartletMetadata
import Testing

@testable import MartletController

@Suite struct LogComparisonTests {
    /// The brokers 3, 2 and 1 have stopped in this order. So as many of the first ones are eligible as the minimum says.
    private func stoppedCluster(minimum: Int, hasEligibleReplicas: Bool = true, isFenced: Bool = true) throws
        -> TestCluster
    {
        var cluster = try TestCluster.shared(brokers: 3, settings: [("min.insync.replicas", "\(minimum)")])
        if !hasEligibleReplicas {
            try cluster.take([.featureLevel(FeatureLevelRecord(name: ClusterImage.eligibleReplicasFeature, level: 0))])
        }
        _ = try cluster.create([topic("t", partitions: -1, replicas: -1, assignments: [(0, [1, 2, 3])])])
        for id in [3, 2, 1] as [NodeID] where isFenced { try cluster.fence([id]) }
        return cluster
    }

    static let orders: [[NodeID]] = [[1, 2, 3], [1, 3, 2], [2, 1, 3], [2, 3, 1], [3, 1, 2], [3, 2, 1]]

    @Test(arguments: orders, [1, 2, 3]) func aDiskThatWasSetBackNeverLeads(order: [NodeID], minimum: Int) throws {
        for (hasEligibleReplicas, isFenced) in [(true, true), (true, false), (false, true), (false, false)] {
            let stopped = try stoppedCluster(
                minimum: minimum, hasEligibleReplicas: hasEligibleReplicas, isFenced: isFenced)
            for bad in order {
                for isNoticed in [false, true] {
                    var cluster = stopped
                    for id in order {
                        _ = try cluster.start(id) { if isNoticed, id == bad { $0.keepsReplicas = [] } }
                        try cluster.unfence(id)
                        try cluster.elect(with: cluster.collectLogs { TestLog(end: $1 == bad ? 100 : 200) })
                    }
                    let state = try cluster.state
                    #expect(state.leader != .none && state.leader != bad)
                    #expect(state.election?.kind == .clean && state.doubtedReplicas.isEmpty)
                }
            }
        }
    }

    struct Case: Sendable, CustomTestStringConvertible {
        let testDescription: String
        var minimum = 1
        /// Of the brokers 1 and 2. Broker 3 has an empty log.
        let logs: [TestLog]
        let leader: NodeID
        var start: Int64 = 0
        var doubted: [NodeID] = []
    }

    static let cases = [
        Case(
            testDescription: "a deletion was undone", logs: [TestLog(end: 9), TestLog(start: 5, end: 9)], leader: 2,
            start: 5),
        Case(
            testDescription: "the deletion of all records was undone",
            logs: [TestLog(end: 5), TestLog(start: 9, end: 9, epochs: [:])],
            leader: 2, start: 9),
        Case(
            testDescription: "the longest log has missed a deletion",
            logs: [TestLog(start: 5, end: 8), TestLog(end: 9)], leader: 2,
            start: 5),
        Case(
            testDescription: "a deposed leader has a newer epoch",
            logs: [TestLog(end: 6), TestLog(end: 9, epochs: [0: 0, 1: 5])],
            leader: 1, doubted: [2]),
        Case(
            testDescription: "the newer epoch is committed",
            logs: [TestLog(end: 9), TestLog(end: 6, highWatermark: 6, epochs: [0: 0, 1: 5])], leader: 2, doubted: [1]),
        Case(
            testDescription: "the older epoch is committed", minimum: 2,
            logs: [TestLog(end: 9, epochs: [0: 0, 1: 5]), TestLog(end: 6, highWatermark: 6)], leader: 2),
        Case(
            testDescription: "a flipped bit has raised an epoch", minimum: 2,
            logs: [TestLog(end: 6, highWatermark: 6, epochs: [0: 0, 64: 5]), TestLog(end: 9)], leader: 2),
        Case(
            testDescription: "one of two equal logs is damaged",
            logs: [TestLog(end: 9, damageEnd: 3), TestLog(end: 9)], leader: 2),
        Case(
            testDescription: "uncommitted records are damaged", minimum: 2,
            logs: [TestLog(end: 7, damageEnd: 9), TestLog(end: 5)],
            leader: 2),
        Case(
            testDescription: "only a damaged log was in sync", logs: [TestLog(end: 7, damageEnd: 9), TestLog(end: 5)],
            leader: 1),
    ]

    @Test(arguments: cases) func theBestLogLeads(_ test: Case) throws {
        var cluster = try stoppedCluster(minimum: test.minimum)
        try cluster.restart([1, 2, 3])
        try cluster.elect(
            with: cluster.collectLogs { $1 == 3 ? TestLog(epochs: [:]) : test.logs[Int($1.rawValue) - 1] })
        let state = try cluster.state
        #expect(state.leader == test.leader)
        #expect(state.electionOfLeader?.startOffset == test.start)
        #expect(state.doubtedReplicas == test.doubted)
    }

    @Test func theDoubtLastsUntilTheAbsentReplicasAreInSync() throws {
        var cluster = try stoppedCluster(minimum: 1)
        try cluster.restart([1])
        #expect(try cluster.elect(with: cluster.collectLogs { _, _ in TestLog() }).count == 1)
        #expect(try cluster.state.leader == .none)
        try cluster.finishElections()
        #expect(try cluster.state.doubtedReplicas == [2, 3])

        // The records that were given up do not displace those that were committed since.
        try cluster.restart([1, 2])
        let newer = TestLog(end: 6, epochs: [0: 0, 2: 5])
        try cluster.elect(with: cluster.collectLogs { $1 == 1 ? newer : TestLog(start: 7, end: 9, highWatermark: 9) })
        #expect(try cluster.state.leader == 1)
        #expect(try cluster.state.election?.startOffset == 0)

        _ = try cluster.alterInSync("t", to: [1, 2])
        #expect(try cluster.state.doubtedReplicas == [3])
        try cluster.restart([3])
        _ = try cluster.alterInSync("t", to: [1, 2, 3])
        #expect(try cluster.state.election == nil)
    }

    @Test func aReplicaThatHasKeptRunningDoesNotWait() throws {
        var cluster = try stoppedCluster(minimum: 2)
        try cluster.unfence(2)
        try cluster.elect(with: cluster.collectLogs { _, _ in TestLog(hasBeenInSync: true) })
        #expect(cluster.summary("t") == "leader 2 in sync 2 eligible 1")
    }

    @Test func aLogOfAnEarlierRunDoesNotCount() throws {
        var cluster = try stoppedCluster(minimum: 2)
        try cluster.restart([1, 2])
        let logs = cluster.collectLogs { _, _ in TestLog() }
        try cluster.restart([2])
        try cluster.elect(with: logs)
        #expect(try cluster.state.leader == .none)
    }

    @Test(arguments: [false, true]) func anUncleanElectionTakesTheBestRunningReplica(isRequested: Bool) throws {
        var cluster = try stoppedCluster(minimum: 1)
        try cluster.restart([2, 3])
        try cluster.finishElections()
        let before = try cluster.state
        #expect(before.leader == .none)
        let logs = cluster.collectLogs { TestLog(end: Int64($1.rawValue)) }
        if isRequested {
            let request = ElectLeadersRequest(electionType: 1, topicPartitions: nil)
            try cluster.take(cluster.controller.electLeaders(request, logs: logs).records)
        } else {
            _ = try cluster.configure(.topic("t"), "unclean.leader.election.enable", "true")
            try cluster.elect(with: logs)
        }
        #expect(cluster.summary("t") == "leader 3 in sync 3")
        #expect(try cluster.state.isElectedUncleanly(after: before))
    }
}

@Suite struct SingleBrokerEpochTests {
    private static let time = WallTime(timestamp: 1_800_000_000_000)

    private func start(_ cluster: inout TestCluster, at time: WallTime) throws -> LeaderEpoch {
        _ = try cluster.start(1) {
            $0.isFenced = false
            $0.lowestLeaderEpoch = .lowest(at: time)
            $0.elapsedNumbers = ElapsedNumbers(since: Self.time, now: time)
        }
        return try cluster.state.leaderEpoch
    }

    @Test func aRestoredBrokerUsesNoEpochTwice() throws {
        var archive = try TestCluster()
        _ = try archive.create([topic("t")])
        var original = archive
        let used = try start(&original, at: Self.time)
        #expect(try start(&archive, at: Self.time + .seconds(1)) > used)
    }

    @Test func anArchiveWhoseEpochsAreAheadOfTheClockGivesNoNumberTwice() throws {
        var archive = try TestCluster()
        _ = try archive.create([topic("t")])
        let ahead = LeaderEpoch.lowest(at: Self.time + .seconds(5_000))
        try archive.take([.leaderEpochRise(LeaderEpochRiseRecord(brokerId: 1, lowestEpoch: ahead))])
        var original = archive
        let used = try start(&original, at: Self.time + .seconds(1))
        let usedIDs = try original.controller.allocateProducerIds(brokerId: 1, brokerEpoch: original.epoch(of: 1)).reply
            .get()
        #expect(try start(&archive, at: Self.time + .seconds(2)) > used)
        #expect(archive.image.nextProducerId >= usedIDs.upperBound)
    }

    @Test(arguments: [Int64.min, 0, .max]) func aTimeThatCannotBeTrueSkipsNothing(timestamp: Int64) {
        let time = WallTime(timestamp: timestamp)
        for elapsed in [ElapsedNumbers(since: time, now: Self.time), ElapsedNumbers(since: Self.time, now: time)] {
            #expect(elapsed.advance(leaderEpoch: 7) == 7)
            #expect(elapsed.advance(producerID: 7) == 7)
        }
    }

    @Test func aPartitionWithoutALeaderGetsTheEpochOfTheClock() throws {
        var cluster = try TestCluster()
        _ = try cluster.create([topic("t")])
        let id = try #require(cluster.image.topics["t"]?.id)
        var state = try cluster.state
        state.leader = .none
        try cluster.take([.partition(PartitionRecord(topicId: id, partition: 0, state: state))])
        #expect(try start(&cluster, at: Self.time) == .lowest(at: Self.time))
        #expect(try cluster.state.leader == 1)
    }

    @Test(arguments: [0, 1, 499] as [Int64]) func aStartWaitsUntilTheClockGivesAnotherEpoch(delayMs: Int64) throws {
        let lockedAt = Self.time + .milliseconds(delayMs)
        let wait = try #require(LeaderEpoch.timeUntilUnused(lockedAt: lockedAt, now: lockedAt))
        #expect(wait == .milliseconds(500 - delayMs))
        #expect(LeaderEpoch.lowest(at: lockedAt + wait) > .lowest(at: lockedAt))
        #expect(LeaderEpoch.timeUntilUnused(lockedAt: lockedAt, now: lockedAt + wait) == nil)
    }

    @Test(arguments: [Int64.min, 0, .max]) func aStartDoesNotWaitForAClockThatGivesNoEpochs(timestamp: Int64) {
        let time = WallTime(timestamp: timestamp)
        #expect(LeaderEpoch.timeUntilUnused(lockedAt: time, now: time) == nil)
    }

    @Test(arguments: [Int64.min, 0, 1_790_000_000_000, 4_000_000_000_000, .max])
    func withAWrongClockTheEpochRisesByOne(timestamp: Int64) throws {
        var cluster = try TestCluster()
        _ = try cluster.create([topic("t")])
        let used = try start(&cluster, at: Self.time)
        #expect(try start(&cluster, at: WallTime(timestamp: timestamp)) == used.next)
    }
}

extension TestCluster {
    fileprivate var state: PartitionState {
        get throws { try #require(image.topics["t"]?.partitions.first) }
    }

    fileprivate mutating func restart(_ ids: [NodeID]) throws {
        for id in ids {
            _ = try start(id)
            try unfence(id)
        }
    }
}
