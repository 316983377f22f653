import MartletBytes
import MartletKafkaMessages
import MartletKafkaProtocol
import Testing

@testable import MartletGroupCoordinator

struct StreamsGroupTests {
    /// Six stateless tasks that feed six stateful ones.
    private func wordCount(standbys: Int64 = 0) throws -> StreamsApplication {
        try StreamsApplication(
            [
                .init("0", sources: ["lines"], sinks: ["words"]),
                .init("1", repartitioned: ["words"], changelogs: ["counts"]),
            ],
            topics: ["lines": 6, "words": 6, "counts": 6], standbys: standbys)
    }

    private func status(_ reply: StreamsHeartbeatReply) -> [StreamsStatus.Code?] {
        (reply.response.status ?? []).map { StreamsStatus.Code(rawValue: $0.statusCode) }
    }

    @Test func manyTasksOfOneTopicAreAssignedOnAnotherThread() throws {
        let application = try StreamsApplication((0..<11).map { .init("\($0)", sources: ["in"]) }, topics: ["in": 500])
        #expect(status(try application.join("a")) == [.assignmentDelayed])
        let job = try #require(application.bench.jobs.first)
        #expect(job.run().targets["a"]?.partitionCount == 5_500)
    }

    @Test func aTopologyCannotMultiplyATopicWithoutBound() throws {
        let application = try StreamsApplication((0..<12).map { .init("\($0)", sources: ["in"]) }, topics: ["in": 500])
        #expect(status(try application.join("a")) == [.incorrectlyPartitionedTopics])
        #expect(application.bench.jobs.isEmpty)
        #expect(application.members["a"]?.active == [])
    }

    @Test func tasksWaitForInternalTopicsThatFitTheirJoin() throws {
        let application = try StreamsApplication(
            [
                .init("0", sources: ["few", "many"], sinks: ["joined", "counted"]),
                .init("1", sources: ["table"], repartitioned: ["joined"], changelogs: ["store"], isJoin: true),
                .init("2", repartitioned: ["counted"]),
            ], topics: ["few": 2, "many": 5])
        #expect(status(try application.join("a")) == [.missingSourceTopics])
        try application.bench.create("table", partitions: 3)
        let reply = try application.heartbeat("a")
        #expect(status(reply) == [.missingInternalTopics] && application.members["a"]?.active == [])
        #expect(reply.missingTopics.map { "\($0.name) \($0.numPartitions)" } == ["counted 5", "joined 3", "store 3"])
        for topic in reply.missingTopics { try application.bench.create(topic.name, partitions: topic.numPartitions) }
        #expect(status(try application.heartbeat("a")) == [])
        #expect(application.members["a"]?.active.count == 5 + 3 + 5)
    }

    @Test(arguments: [
        StreamsTopology.Subtopology("0", sources: ["two", "three"], isJoin: true),
        StreamsTopology.Subtopology("0", sources: ["two"], changelogs: ["three"]),
    ])
    func topicsWithWrongPartitionCountsGetNoTasks(subtopology: StreamsTopology.Subtopology) throws {
        let application = try StreamsApplication([subtopology], topics: ["two": 2, "three": 3])
        #expect(status(try application.join("a")) == [.incorrectlyPartitionedTopics])
        #expect(application.members["a"]?.active == [])
    }

    @Test(arguments: [
        StreamsTopology.Subtopology("no source"),
        StreamsTopology.Subtopology("loop", repartitioned: ["r"], sinks: ["r"]),
        StreamsTopology.Subtopology("internal", sources: ["__consumer_offsets"]),
    ])
    func anInvalidTopologyMakesNoGroup(subtopology: StreamsTopology.Subtopology) throws {
        let application = try StreamsApplication([subtopology], topics: [:])
        #expect(try application.join("a").response.errorCode == .streamsInvalidTopology)
        #expect(application.bench.group("g") == nil)
    }

    @Test func aNewMemberTakesItsShareOfEachSubtopologyAndNothingElseMoves() throws {
        let application = try wordCount()
        for id in ["a", "b", "c"] {
            let before = application.members
            try application.join(id)
            try application.settle()
            for (id, member) in application.members {
                #expect(member.active.count == 12 / application.members.count)
                #expect(member.active.count { $0.subtopology == "1" } == 6 / application.members.count)
                #expect(member.active.isSubset(of: before[id]?.active ?? member.active))
            }
        }
    }

    @Test(arguments: ["a", "b", "c"])
    func aStandbyTakesOver(from leaver: String) throws {
        let application = try wordCount(standbys: 1)
        for id in ["a", "b", "c"] { try application.join(id) }
        try application.settle()
        let before = application.members.mapValues { $0.active.union($0.standby) }
        try application.leave(leaver)
        try application.settle()
        for (id, member) in application.members {
            #expect(member.active.filter { $0.subtopology == "1" }.isSubset(of: before[id] ?? []))
        }
    }

    @Test(arguments: 0..<12 as Range<UInt64>)
    func joinsLeavesLostResponsesAndFailoversEndInAnEvenAssignment(seed: UInt64) throws {
        var random = SeededGenerator(seed)
        let standbys = Int(seed % 3)
        let application = try wordCount(standbys: Int64(standbys))
        try application.join("first")
        for step in 0..<60 {
            let id = try #require(application.members.keys.sorted().randomElement(using: &random))
            switch Int.random(in: 0..<10, using: &random) {
            case 0...1: try application.join("m\(step)", process: "p\(Int.random(in: 0..<3, using: &random))")
            case 2 where application.members.count > 1: try application.leave(id)
            case 3: try application.bench.failOver()
            case let choice:
                if choice == 4 { try application.heartbeat(id, losingResponse: true) }
                #expect(try application.heartbeat(id).response.errorCode == .none)
            }
        }
        try application.settle()
        let members = application.members.values
        #expect(application.bench.group("g")?.state == .stable)
        #expect(members.flatMap(\.active).count == 12)
        #expect(members.allSatisfy { (0...1).contains($0.active.count - 12 / members.count) })
        #expect(members.flatMap(\.standby).count == 6 * min(standbys, Set(members.map(\.process)).count - 1))
    }
}
