import MartletBytes
import MartletCollections
import MartletKafkaMessages
import MartletKafkaProtocol
import MartletMetadata
import MartletTestSupport
import Testing

@testable import MartletGroupCoordinator

/// Members of both protocols join, leave, fall silent and come back, while topics grow and the coordinator moves.
///
/// No partition ever belongs to two live members. Once nothing changes any more, each partition belongs to one member,
/// and the numbers of any two members differ by one at most.
@Suite struct ConsumerStoryTests {
    private final class Story {
        let bench: GroupBench
        var generator: SeededGenerator
        var consumers: [ConsumerClient] = []
        var classics: [ClassicClient] = []
        let topics: [String]
        var ids: [UUID] = []
        var born = 0

        init(seed: UInt64) throws {
            var rules = GroupRules()
            // The group never becomes a classic one, so all members are served by the consumer group.
            rules.migration = .upgrade
            bench = GroupBench(rules: rules)
            generator = SeededGenerator(seed)
            topics = ["t", "u", "x1"]
            for topic in topics { ids.append(try bench.create(topic, partitions: 5)) }
            try joinConsumer()
        }

        func chance(_ one: Int) -> Bool { Int.random(in: 0..<one, using: &generator) == 0 }

        func joinConsumer() throws {
            born += 1
            let client = ConsumerClient(bench, "m\(born)", instance: chance(3) ? "i\(born)" : nil)
            #expect(try join(client).errorCode == .none)
            consumers.append(client)
        }

        @discardableResult
        func join(_ client: ConsumerClient) throws -> ConsumerGroupHeartbeatResponse {
            client.forget()
            return chance(3) ? try client.join(["t", "u"], pattern: "x.*") : try client.join(topics)
        }

        func joinClassic() throws {
            let client = ClassicClient(bench, topics)
            #expect(try client.join()?.errorCode == ErrorCode.none)
            try client.sync()
            classics.append(client)
        }

        func step() throws {
            switch Int.random(in: 0..<12, using: &generator) {
            case 0 where consumers.count < 5: try joinConsumer()
            case 1 where classics.count < 3: try joinClassic()
            case 2 where consumers.count > 1:
                #expect(
                    try consumers.remove(at: .random(in: consumers.indices, using: &generator)).leave().errorCode
                        == .none)
            case 3 where consumers.count > 1:
                // The client stops without leaving the group.
                consumers.remove(at: .random(in: consumers.indices, using: &generator))
            case 4 where !classics.isEmpty:
                #expect(try classics.remove(at: .random(in: classics.indices, using: &generator)).leave() == .none)
            case 5 where chance(3): try bench.failOver()
            case 6 where chance(2):
                let topic = ids[Int.random(in: ids.indices, using: &generator)]
                try bench.grow(topic, to: Int32(bench.image.topics[topic]?.partitions.count ?? 0) + 1)
            default: break
            }
            try work()
            try bench.pass(Int64.random(in: 100...2_000, using: &generator))
        }

        func work() throws {
            for client in consumers {
                let response = try client.beat()
                // A client that was removed or fenced gives up all partitions and joins again.
                if response.errorCode != .none { try join(client) }
                checkDisjoint()
            }
            for client in classics {
                let error = try client.beat()
                if error == .rebalanceInProgress {
                    let joined = try client.join()
                    #expect(joined?.errorCode == ErrorCode.none)
                    try client.sync()
                } else {
                    #expect(error == .none)
                }
                checkDisjoint()
            }
        }

        func checkDisjoint() {
            var all: Set<TopicIDPartition> = []
            var doubles = 0
            for owned in ownership {
                for (topic, partitions) in owned {
                    for partition in partitions where !all.insert(.init(topicID: topic, partition: partition)).inserted
                    {
                        doubles += 1
                    }
                }
            }
            #expect(doubles == 0)
        }

        var ownership: [PartitionSet] {
            consumers.map(\.owned)
                + classics.map { client in
                    var owned: PartitionSet = [:]
                    for (topic, partitions) in client.owned {
                        if let id = bench.image.topics.id(of: topic) { owned[id] = partitions }
                    }
                    return owned
                }
        }
    }

    @Test(arguments: TestSettings.cases(1...12, quick: 3))
    func whateverHappensNoPartitionIsWithTwoAndInTheEndEachIsWithOne(seed: Int) throws {
        let story = try Story(seed: UInt64(seed))
        for _ in 0..<60 { try story.step() }
        // Stopped clients are removed after a session timeout at the latest.
        for _ in 0..<40 {
            try story.work()
            try story.bench.pass(2_000)
        }
        let group = try #require(story.bench.group("g"))
        #expect(group.state == .stable)
        #expect(group.members.count == story.consumers.count + story.classics.count)
        let counts = story.ownership.map(\.partitionCount)
        #expect(counts.reduce(0, +) == story.bench.image.topics.partitionCount)
        #expect((counts.max() ?? 0) - (counts.min() ?? 0) <= 1)
    }
}
