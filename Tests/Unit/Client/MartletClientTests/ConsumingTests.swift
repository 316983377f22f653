import Foundation
import MartletAdmin
import MartletClient
import Testing

@Suite(.serialized, .timeLimit(.minutes(3)))
struct ConsumingTests {
    @Test func seekingAndPausingTakeEffectAtOnce() async throws {
        try await Fixture.run(partitions: 2) { test in
            try await test.write("a", "b", "c")
            try await test.client.withConsumer(.partitions([test[0], test[1]])) { consumer in
                #expect(try await consumer.take(1) == ["a"])
                try await consumer.pause([test[0]])
                try await test.write("other", in: 1)
                #expect(try await consumer.take(1) == ["other"] && consumer.position(of: test[0])?.offset == 1)
                try await consumer.resume([test[0]])
                #expect(try await consumer.take(1) == ["b"])
                for (position, value) in [(Position.earliest, "a"), (.offset(2), "c"), (.timestamp(.distantPast), "a")]
                {
                    try await consumer.seek(test[0], to: position)
                    #expect(try await consumer.take(1) == [value])
                }
                try await consumer.seek(test[0], to: .latest)
                try await test.write("d")
                #expect(try await consumer.take(1) == ["d"])
                await expectError(.invalidState) { try await consumer.seek(test[2], to: .earliest) }
                await expectError(.invalidState) { try await consumer.commit() }
            }
            await expectError(.notFound) { try await test.client.withConsumer(.partitions([test[2]])) { _ in } }
        }
    }

    @Test func keptRecordsOutlastTheReuseOfMemoryAndTheConsumer() async throws {
        try await Fixture.run { test in
            let values = (0..<9).map { String(repeating: "\($0)", count: 100_000 - $0) }
            for value in values { try await test.write(value) }
            var oneByOne = test.client.configuration.consumer
            oneByOne.fetchBytes = 100_000
            var kept: [ConsumerRecord] = []
            try await test.client.withConsumer(.partitions([test[0]]), configuration: oneByOne) { consumer in
                for try await record in consumer.records {
                    #expect(record.value == Array(values[Int(record.offset)].utf8))
                    if record.offset % 4 == 0 { kept.append(record) }
                    if record.offset == 8 { break }
                }
            }
            #expect(kept.map(\.value) == [0, 4, 8].map { Array(values[$0].utf8) })
        }
    }

    @Test func aGroupLooksForTheEndOnlyOnce() async throws {
        try await Fixture.run { test in
            try await test.write("old")
            var manual = test.client.configuration.consumer
            manual.commitsAutomatically = false
            try await test.client.withConsumer(
                .group(test.name, topics: [test.name]), from: .latest, configuration: manual
            ) { try await $0.nextChange() }
            #expect(try await test.committed() == 1)
        }
    }

    @Test func aDeletedTopicDoesNotHoldUpTheCommitsOfAnother() async throws {
        try await Fixture.run { test in
            let other = Fixture(client: test.client)
            for each in [test, other] { try await each.write("a") }
            try await test.client.withConsumer(.group(test.name, topics: [test.name, other.name])) { consumer in
                _ = try await consumer.take(2)
                try await test.client.admin.deleteTopic(other.name)
                try await consumer.commit()
            }
            #expect(try await test.committed() == 1)
        }
    }

    @Test func wellCompressedRecordsPassASmallQueue() async throws {
        try await Fixture.run { test in
            var (writing, reading) = (KafkaProducer.Configuration(), test.client.configuration.consumer)
            (writing.compression, writing.batchBytes, reading.fetchBytes, reading.maximumBatchRecords) = (
                .zstd, 1 << 20, 100_000, 7
            )
            let record = ProducerRecord(topic: test.name, value: Array(repeating: 1, count: 300_000))
            try await test.client.withProducer(configuration: writing) {
                try await $0.send(contentsOf: repeatElement(record, count: 300))
            }
            try await test.client.withConsumer(.topics([test.name], untilEnd: true), configuration: reading) {
                consumer in
                try await test.write("too late")
                let offsets = try await consumer.batches.reduce(into: []) { $0.append($1.map(\.offset)) }
                #expect(Array(offsets.joined()) == Array(0..<300) && offsets.map(\.count).max() == 7)
            }
        }
    }

    @Test func anOffsetOutsideTheLogIsReported() async throws {
        try await Fixture.run { test in
            try await test.write("a")
            try await test.client.withConsumer(.topics([test.name]), from: .offset(9)) { consumer in
                #expect(try await consumer.nextChange() == "reset 9")
                let values = try await consumer.take(1)
                #expect(values == ["a"])
            }
            var strict = test.client.configuration.consumer
            (strict.start, strict.offsetReset) = (nil, nil)
            try await test.client.withConsumer(.topics([test.name]), from: .offset(9), configuration: strict) {
                consumer in
                for _ in 0..<2 {
                    let error = await expectError(.offsetOutOfRange) { try await consumer.take(1) }
                    #expect(error?.partition == test[0] && error?.offset == 9)
                }
                try await consumer.seek(test[0], to: .earliest)
                #expect(try await consumer.take(1) == ["a"])
            }
            await expectError(.offsetOutOfRange) {
                try await test.client.withConsumer(.group(test.name, topics: [test.name]), configuration: strict) {
                    try await $0.take(1)
                }
            }
        }
    }

    @Test func aConsumerOfTopicsReadsAddedPartitions() async throws {
        try await Fixture.run { test in
            try await test.client.withConsumer(.topics([test.name]), from: .latest) { consumer in
                try await test.client.admin.increasePartitions(of: test.name, to: 2)
                try await test.write("added", in: 1)
                #expect(try await consumer.take(1) == ["added"])
            }
        }
    }

    @Test(arguments: KafkaConsumer.GroupProtocol.allCases)
    func aMemberReadsAddedPartitions(groupProtocol: KafkaConsumer.GroupProtocol) async throws {
        try await Fixture.run { test in
            try await test.member(groupProtocol) { consumer in
                #expect(try await consumer.nextChange() == "assigned 1")
                try await test.client.admin.increasePartitions(of: test.name, to: 2)
                try await test.write("added", in: 1)
                #expect(try await consumer.take(1) == ["added"])
            }
        }
    }

    @Test func aReplacedTopicIsNotReadFromTheOldOffset() async throws {
        try await Fixture.run { test in
            try await test.write("old")
            try await test.client.withConsumer(.topics([test.name])) { consumer in
                _ = try await consumer.take(1)
                try await test.client.admin.deleteTopic(test.name)
                try await test.client.admin.createTopic(test.name)
                // A broker that still has the old topic satisfies `createTopic`, and would take the records.
                try await test.awaitChanges()
                try await test.write("skipped", "new")
                await expectError(.notFound) { try await consumer.take(1) }
            }
        }
    }

    @Test(arguments: KafkaConsumer.GroupProtocol.allCases) func onlyProcessedRecordsAreCommitted(
        groupProtocol: KafkaConsumer.GroupProtocol
    ) async throws {
        try await Fixture.run { test in
            try await test.write("a", "b", "c", "d")
            await #expect(throws: Planned.self) {
                try await test.member(groupProtocol) {
                    try await $0.forEachRecord { if $0.text == "b" { throw Planned() } }
                }
            }
            #expect(try await test.committed() == 1)
            try await test.member(groupProtocol) { consumer in
                let records = try await consumer.read(2)
                #expect(records.map(\.text) == ["b", "c"])
                consumer.markProcessed(records[0])
                try await eventually { try await test.committed() == 2 }
                consumer.markProcessed(records[1])
                try await consumer.commit()
            }
            try await test.member(groupProtocol, isManual: true) { consumer in
                #expect(try await consumer.take(1) == ["d"])
                try await consumer.commit([test[0]: .unverified(offset: 1)])
                await expectError(.partitionsLost) { try await consumer.commit([test[1]: .unverified(offset: 1)]) }
            }
            #expect(try await test.committed() == 1)
        }
    }

    @Test(arguments: KafkaConsumer.GroupProtocol.allCases) func membersHandOverWithoutDuplicates(
        groupProtocol: KafkaConsumer.GroupProtocol
    ) async throws {
        try await Fixture.run(partitions: 2) { test in
            for partition in 0..<2 { try await test.write("a", in: partition) }
            try await test.member(groupProtocol) { first in
                #expect(try await first.nextChange() == "assigned 2")
                #expect(try await first.take(2) == ["a", "a"])
                try await test.member(groupProtocol) { second in
                    #expect(try await first.nextChange() == (groupProtocol == .classic ? "revoked 2" : "revoked 1"))
                    for partition in 0..<2 { try await test.write("b", in: partition) }
                    async let other = second.take(1)
                    let values = try await first.take(1) + other
                    #expect(values == ["b", "b"])
                }
            }
        }
    }

    @Test(arguments: KafkaConsumer.GroupProtocol.allCases) func aMemberWaitsForItsTopic(
        groupProtocol: KafkaConsumer.GroupProtocol
    ) async throws {
        try await Fixture.run { test in
            var configuration = test.client.configuration.consumer
            configuration.groupProtocol = groupProtocol
            let late = test.name + "-late"
            try await test.client.withConsumer(
                .group(test.name, topics: [test.name, late]), configuration: configuration
            ) { consumer in
                #expect(try await consumer.nextChange() == "assigned 1")
                try await test.client.withProducer { try await $0.send(ProducerRecord(topic: late, value: "a")) }
                #expect(try await consumer.take(1) == ["a"])
            }
        }
    }

    @Test func cancellationEndsTheIterationWithoutCommittingTheRecordInHand() async throws {
        try await Fixture.run { test in
            try await test.write("a", "b", "c")
            let task = Task {
                try await test.member {
                    try await $0.forEachRecord { record in
                        if record.text == "b" { withUnsafeCurrentTask { $0?.cancel() } }
                    }
                }
            }
            await #expect(throws: CancellationError.self) { try await task.value }
            let group = try await test.client.admin.describeGroup(test.name)
            #expect(group.members.isEmpty && group.lag == 2)
        }
    }

    @Test func readingAheadCommitsNothing() async throws {
        try await Fixture.run { test in
            try await test.write(count: 300)
            await #expect(throws: Planned.self) {
                try await test.member { consumer in
                    for await record in try await consumer.records.readAhead(210) {
                        if record.offset == 10 { throw Planned() }
                        consumer.markProcessed(record)
                    }
                }
            }
            #expect(try await test.committed() == 10)
        }
    }

    @Test func theCommitStopsAtTheFirstUnmarkedRecord() async throws {
        try await Fixture.run { test in
            try await test.write(count: 8)
            try await test.member(isManual: true) { consumer in
                let records = try await consumer.read(7)
                for (marked, expected) in [([2, 4], 0), ([0], 1), ([3, 1, 1], 5)] {
                    for index in marked { consumer.markProcessed(records[index]) }
                    try await consumer.commit()
                    #expect(try await consumer.committedPositions().mapValues(\.offset) == [test[0]: Int64(expected)])
                }
                consumer.markProcessed(through: records[6])
                try await consumer.commit()
                #expect(try await test.committed() == 7 && consumer.lag(of: test[0]) == 1)

                try await consumer.seek(test[0], to: .offset(1))
                _ = try await consumer.read(3)
                consumer.markProcessed(through: records[6])
                try await consumer.commit()
                #expect(try await test.committed() == 1)
            }
        }
    }

    @Test func finishCommitsTheRecordInHandAndEnds() async throws {
        try await Fixture.run { test in
            try await test.write("a", "b", "c")
            try await test.member { consumer in
                try await consumer.forEachRecord { if $0.text == "b" { consumer.finish() } }
            }
            #expect(try await test.committed() == 2)
            try await test.member { consumer in
                try await consumer.forEachBatch { _ in consumer.finish() }
            }
            #expect(try await test.committed() == 3)
        }
    }

    @Test func aReadEndsAtItsDeadline() async throws {
        try await Fixture.run { test in
            try await test.client.withConsumer(.topics([test.name])) { consumer in
                let deadline = ContinuousClock.now + .milliseconds(50)
                #expect(try await consumer.poll(until: deadline).isEmpty && .now >= deadline && !consumer.hasEnded)
                try await test.write("a", "b", "c")
                #expect(
                    try await consumer.poll(maximumRecords: 2, until: .now + .seconds(1e9)).map(\.text) == ["a", "b"])
                #expect(try await consumer.poll(until: deadline).map(\.text) == ["c"])
            }
        }
    }

    @Test func aStuckPartitionNeitherHoldsUpAnotherNorFillsTheMemory() async throws {
        try await Fixture.run(partitions: 2) { test in
            for _ in 0..<30 { try await test.write(String(repeating: "x", count: 20_000)) }
            let (gate, opener) = AsyncStream<Void>.makeStream()
            let small = { (configuration: inout KafkaConsumer.Configuration) in
                configuration.partitionFetchBytes = 30_000
                configuration.fetchBytes = 60_000
            }
            try await test.member(configure: small) { consumer in
                try await consumer.forEachPartition { records in
                    if records.partition == test[0] {
                        // Each of these takes a fetch of its own, which would bring more of the stuck partition too.
                        try await test.write("0", in: 1)
                        for await _ in gate {}
                        #expect(consumer.position(of: test[0])?.offset ?? .max < 20)
                    }
                    for try await record in records {
                        consumer.markProcessed(record)
                        switch (record.partition, record.offset) {
                        case (0, 29): consumer.finish()
                        case (1, 29): opener.finish()
                        case (1, _): try await test.write("next", in: 1)
                        default: break
                        }
                    }
                }
            }
            #expect(try await test.client.admin.describeGroup(test.name).lag == 0)
        }
    }

    @Test(arguments: KafkaConsumer.GroupProtocol.allCases)
    func aRebalanceWaitsForTheTasksOfPartitions(groupProtocol: KafkaConsumer.GroupProtocol) async throws {
        try await Fixture.run(partitions: 2) { test in
            for partition in 0..<2 { try await test.write("a", in: partition) }
            let startedCount = Locked(0)
            try await test.member(groupProtocol) { first in
                // Each task marks its record only once its sequence has ended.
                async let running: Void = first.forEachPartition { records in
                    startedCount.change { $0 += 1 }
                    first.markProcessed(contentsOf: try await records.reduce(into: []) { $0.append($1) })
                }
                try await eventually { startedCount.value == 2 }
                try await test.member(groupProtocol) { second in
                    #expect(try await second.nextChange() == "assigned 1")
                    let committed = try await second.committedPositions().mapValues(\.offset)
                    #expect(Array(committed.values) == [1])
                }
                first.finish()
                try await running
            }
        }
    }

    @Test func anErrorInOnePartitionEndsAll() async throws {
        try await Fixture.run(partitions: 2) { test in
            for partition in 0..<2 { try await test.write("a", in: partition) }
            try await test.member { consumer in
                await #expect(throws: Planned.self) {
                    try await consumer.forEachPartition { records in
                        for try await record in records where record.partition == 0 { throw Planned() }
                    }
                }
                await expectError(.invalidState) { try await consumer.forEachPartition { _ in } }
                try await consumer.commit()
            }
        }
    }

    @Test(arguments: KafkaConsumer.GroupProtocol.allCases)
    func aStaticMemberComesBackWithoutARebalance(groupProtocol: KafkaConsumer.GroupProtocol) async throws {
        try await Fixture.run(partitions: 2) { test in
            try await test.member(groupProtocol) { other in
                #expect(try await other.nextChange() == "assigned 2")
                let changes = Locked(0)
                let watching = Task { while try await other.nextChange() != nil { changes.change { $0 += 1 } } }
                defer { watching.cancel() }
                var seen: Set<[TopicPartition]> = []
                for start in 0..<2 {
                    try await test.member(groupProtocol, configure: { $0.instanceID = "pod" }) { member in
                        #expect(try await member.nextChange() == "assigned 1")
                        try await eventually { other.assignment.count == 1 }
                        if start == 0 { changes.change { $0 = 0 } }
                        seen.insert(member.assignment)
                        try await test.write("\(start)", in: member.assignment[0].partition)
                        #expect(try await member.take(1) == ["\(start)"])
                    }
                    #expect(try await test.client.admin.describeGroup(test.name).members.count == 2)
                }
                #expect(seen.count == 1 && changes.value == 0)
            }
        }
    }

    @Test func aSecondProcessWithTheInstanceIDFencesTheFirst() async throws {
        try await Fixture.run { test in
            try await test.member(configure: { $0.instanceID = "pod" }) { first in
                _ = try await first.nextChange()
                try await test.member(configure: { $0.instanceID = "pod" }) { _ in
                    await expectError(.fenced) { try await first.take(1) }
                }
            }
        }
    }

    @Test(arguments: KafkaConsumer.GroupProtocol.allCases)
    func aPatternFindsNewTopicsAndReadsThemFromTheirStart(groupProtocol: KafkaConsumer.GroupProtocol) async throws {
        try await Fixture.run { test in
            var configuration = test.client.configuration.consumer
            configuration.groupProtocol = groupProtocol
            configuration.topicDiscoveryInterval = .milliseconds(100)
            let pattern = KafkaConsumer.Subscription.groupMatching(test.name, pattern: "\(test.name)-[0-9]")
            try await test.client.withConsumer(pattern, from: .latest, configuration: configuration) { consumer in
                try await test.write("no match")
                for suffix in ["1", "2"] {
                    try await test.client.producer.send(
                        ProducerRecord(topic: "\(test.name)-\(suffix)x", value: "no match"))
                    try await test.client.producer.send(ProducerRecord(topic: "\(test.name)-\(suffix)", value: suffix))
                    #expect(try await consumer.take(1) == [suffix])
                }
                try await test.client.admin.deleteTopic("\(test.name)-1")
                while consumer.assignment.map(\.topic) != ["\(test.name)-2"] { _ = try await consumer.nextChange() }
            }
            await expectError(.invalidArgument) {
                try await test.client.withConsumer(.groupMatching(test.name, pattern: "(")) { _ in }
            }
        }
    }

    @Test func aCooperativeMemberKeepsWhatDoesNotMove() async throws {
        try await Fixture.run(partitions: 4) { test in
            for partition in 0..<4 { try await test.write("a", in: partition) }
            try await test.member(configure: { $0.assignor = .cooperativeSticky }) { first in
                _ = try await first.take(4)
                try await test.member(configure: { $0.assignor = .cooperativeSticky }) { second in
                    #expect(try await first.nextChange() == "revoked 2")
                    for partition in 0..<4 { try await test.write("b", in: partition) }
                    async let other = second.take(2)
                    let values = try await first.take(2) + other
                    #expect(values == ["b", "b", "b", "b"])
                    try await first.commit()
                }
                #expect(try await first.nextChange() == "assigned 2")
            }
        }
    }
}
