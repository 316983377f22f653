import MartletBytes
import MartletCollections
import MartletCoordination
import MartletKafkaMessages
import Testing

@testable import MartletGroupCoordinator

/// Groups whose targets are computed on another thread.
@Suite struct AssignmentJobTests {
    private let bench = GroupBench()
    private let topic: UUID
    /// Topics that do not exist make a group large, too, and keep its records small.
    private let topics = ["t"] + (0..<AssignmentJob.largestSmallSize / 2).map { "\($0)" }
    private let one: ConsumerClient
    private let two: ConsumerClient

    /// The group is small with the first member, and large with the second.
    init() throws {
        topic = try bench.create("t", partitions: 6)
        (one, two) = (ConsumerClient(bench, "one"), ConsumerClient(bench, "two", instance: "i"))
        try one.join(topics)
        try bench.pass(1_000)
    }

    private var targets: [Name: Int] {
        Dictionary(
            uniqueKeysWithValues: bench.group("g")?.assignment.targets.map { ($0.key, $0.value.partitionCount) } ?? [])
    }

    @Test func membersKeepTheirTargetsUntilTheJobHasEnded() throws {
        #expect(one.count == 6 && bench.jobs.isEmpty)
        try two.join(["t"])
        try one.beat()
        #expect(bench.jobs.count == 1)
        #expect(bench.group("g")?.state == .assigning)
        #expect(one.count == 6 && two.count == 0)
        try bench.finishJob()
        try bench.settle([one, two])
        #expect(one.count == 3 && two.count == 3 && bench.jobs.isEmpty)
    }

    @Test func manyPartitionsMakeAGroupLarge() throws {
        try bench.grow(topic, to: Int32(AssignmentJob.largestSmallSize))
        try ConsumerClient(bench, "other", group: "h").join(["t"])
        #expect(bench.jobs.count == 1)
    }

    @Test func aResultIsStoredForItsEpochAndTheNextJobFollows() throws {
        try two.join(["t"])
        let epoch = bench.group("g")?.epoch
        try ConsumerClient(bench, "three").join(["t"])
        try two.leave()
        try bench.finishJob()
        #expect(targets == ["one": 3, "three": 0])
        #expect(bench.group("g")?.assignment.targetEpoch == epoch)
        try bench.pass(1_000)
        try bench.finishJob()
        #expect(targets == ["one": 3, "three": 3])
        #expect(bench.group("g")?.state == .reconciling)
    }

    @Test func aStaticMemberThatHasComeBackGetsTheTargetOfItsInstance() throws {
        try two.join(["t"])
        try two.leave(epoch: -2)
        try ConsumerClient(bench, "back", instance: "i").join(["t"])
        try bench.finishJob()
        #expect(targets == ["one": 3, "back": 3])
    }

    @Test func noMemberGetsATopicFromWhichItHasUnsubscribed() throws {
        try two.join(["t"])
        try two.send(two.request { $0.subscribedTopicNames = ["other"] })
        try bench.finishJob()
        #expect(targets == ["one": 3, "two": 0])
    }

    @Test func theResultForARevertedEpochIsDropped() throws {
        let client = GroupClient(version: 1, clientID: "client", host: "/127.0.0.1")
        _ = try bench.askInVain(.consumerGroupHeartbeat(two.joinRequest(["t"]), client))
        try ConsumerClient(bench, "three").join(["t"])
        try bench.finishJob()
        #expect(targets == ["one": 6])
        try bench.finishJob()
        #expect(targets == ["one": 3, "three": 3])
    }

    @Test func aResultThatCannotBeStoredIsComputedAgain() throws {
        try two.join(["t"])
        _ = try bench.askInVain(bench.runJob())
        #expect(targets == ["one": 6])
        try one.beat()
        try bench.finishJob()
        #expect(targets == ["one": 3, "two": 3])
    }

    @Test(arguments: [false, true]) func theResultForADeletedGroupIsDropped(isCreatedAgain: Bool) throws {
        try two.join(["t"])
        for client in [one, two] { try client.leave() }
        try bench.call(.deleteGroup("g"))
        if isCreatedAgain { try one.join(["t"]) }
        try bench.finishJob()
        #expect(targets == (isCreatedAgain ? ["one": 6] : [:]))
        #expect(bench.machine.store.assignments.isEmpty)
    }

    @Test func aNewCoordinatorIgnoresTheJobOfTheFormerOne() throws {
        try two.join(["t"])
        try bench.failOver()
        try bench.finishJob()
        #expect(targets == ["one": 6])
        try bench.finishJob()
        #expect(targets == ["one": 3, "two": 3])
    }
}
