import Foundation
import MartletAdmin
import MartletClient
import MartletStreams
import MartletTesting
import Synchronization
import Testing

private let input = Topic("input", key: .string, value: .int64)
private let output = Topic("output", key: .string, value: .int64)
private let sums = Store("sums", key: .string, value: .int64)
private let summing = Topology {
    $0.stream(from: input).aggregate(in: sums, initial: 0) { $0 += $1 }.changes.write(to: output)
}

private let seconds = WindowStore("seconds", size: .seconds(1), grace: .zero, key: .string, value: .int64)

extension RecordStream<String, Int64> {
    fileprivate func repartition(_ name: String) -> Self { repartition(name, key: .string, value: .int64) }

    fileprivate func writeCountsOfSeconds() { count(in: seconds).finalResults.map { ($0.key, $1) }.write(to: output) }
}

/// A record with the key `k` and the value 1.
private func record(at milliseconds: Int64, partition: Int, of topic: Topic<String, Int64> = input) async throws
    -> ProducerRecord
{
    var record = try await topic.record(key: "k", value: 1, timestamp: time(milliseconds))
    record.partition = partition
    return record
}

/// A broker with the topics `input` and `output`, and a folder for state directories.
private struct Site {
    /// Keeps how many records each restoration has read.
    final class Restorations: KafkaLogHandler {
        let counts = Mutex<[Int]>([])

        func log(level: KafkaLogLevel, message: String, metadata: [String: String]) {
            if let count = metadata["records"].flatMap({ Int($0) }) { counts.withLock { $0.append(count) } }
        }

        func takeSum() -> Int { counts.withLock { exchange(&$0, with: []).reduce(0, +) } }
    }

    let broker: TestBroker
    let client: KafkaClient
    let restorations: Restorations

    static func run(
        partitions: Int = 2, configure: (inout KafkaClient.Configuration) -> Void = { _ in },
        _ body: (Site) async throws -> Void
    ) async throws {
        let broker = try TestBroker(settings: [
            "offsets.topic.num.partitions": "1", "transaction.state.log.num.partitions": "1",
            "group.consumer.heartbeat.interval.ms": "100", "group.consumer.min.heartbeat.interval.ms": "100",
        ])
        defer {
            broker.stop()
            try? FileManager.default.removeItem(atPath: broker.directory + "-state")
        }
        var configuration = broker.clientConfiguration
        let restorations = Restorations()
        configuration.logHandler = restorations
        configuration.consumer.fetchWait = .milliseconds(50)
        configure(&configuration)
        try await KafkaClient.withClient(configuration) { client in
            for topic in [input, output] { try await client.admin.createTopic(topic.name, partitions: partitions) }
            try await body(Site(broker: broker, client: client, restorations: restorations))
        }
    }

    func directory(_ name: String = "a") -> String { "\(broker.directory)-state/\(name)" }

    func application(
        _ topology: Topology = summing, in name: String = "a",
        configure: (inout StreamsApplication.Configuration) -> Void = { _ in }
    ) throws -> StreamsApplication {
        var configuration = StreamsApplication.Configuration(id: "app", stateDirectory: directory(name))
        configuration.commitInterval = .milliseconds(10)
        configure(&configuration)
        return try StreamsApplication(topology, client: client, configuration: configuration)
    }

    /// Writes the value 1 for each of so many keys.
    func write(keys: Int, to topic: Topic<String, Int64> = input, at milliseconds: Int64? = nil) async throws {
        for key in 0..<keys {
            try await client.producer.enqueue(topic.record(key: "\(key)", value: 1, timestamp: milliseconds.map(time)))
        }
        try await client.producer.flush()
    }

    /// Writes a record for each of the seconds 0 to 20 to each of the partitions.
    func writeBacklog(partitions: [Int], of topic: Topic<String, Int64> = input) async throws {
        for partition in partitions {
            for second in 0...20 as ClosedRange<Int64> {
                try await client.producer.enqueue(record(at: second * 1_000, partition: partition, of: topic))
            }
        }
        try await client.producer.flush()
    }

    /// Waits for so many outputs, and returns the values of each key.
    @discardableResult
    func outputs(_ count: Int) async throws -> [String: [Int64]] {
        try await client.withConsumer(.topics([output.name])) { consumer in
            var values: [String: [Int64]] = [:]
            for try await record in consumer.records.prefix(count) {
                let (key, value) = try await output.decode(record)
                values[key, default: []].append(value)
            }
            return values
        }
    }

    /// Writes a round of ten keys, and checks that all sums so far have counted up one by one.
    func checkRound(_ round: Int64, sourceLocation: SourceLocation = #_sourceLocation) async throws {
        try await write(keys: 10)
        let values = try await outputs(10 * Int(round))
        #expect(Set(values.values) == [Array(1...round)], sourceLocation: sourceLocation)
    }
}

extension StreamsApplication {
    /// Runs the application during `body`. An error of either ends both.
    fileprivate func during(_ body: @escaping @Sendable () async throws -> Void) async throws {
        try await withThrowingDiscardingTaskGroup { group in
            group.addTask { try await run() }
            group.addTask {
                try await body()
                finish()
            }
        }
    }

    /// Nil if the key is not this instance's.
    fileprivate func sum(of key: String) async throws -> Int64? {
        do {
            return try await value(for: key, in: sums) ?? 0
        } catch let error as StreamsError where error.code == .keyNotAvailable {
            return nil
        }
    }
}

extension KafkaClient {
    /// Waits until an application has created a topic and has written to it.
    @discardableResult
    fileprivate func awaitRecord(in topic: String) async throws -> ConsumerRecord? {
        try await eventually { (try? await admin.partitions(of: topic)) != nil }
        return try await withConsumer(.topics([topic])) { try await $0.records.next() }
    }
}

private func eventually(_ condition: () async throws -> Bool) async throws {
    while try await !condition() { try await Task.sleep(for: .milliseconds(10)) }
}

@Suite(.serialized, .timeLimit(.minutes(3)))
struct ApplicationTests {
    @Test func theStateIsKeptAndOtherwiseRestored() async throws {
        try await Site.run { site in
            let files = FileManager.default
            func round(_ number: Int64, restoring expected: Int) async throws {
                try await site.application().during { try await site.checkRound(number) }
                #expect(site.restorations.takeSum() == expected, "round \(number)")
            }
            try await round(1, restoring: 0)
            try files.copyItem(atPath: site.directory(), toPath: site.directory("stale"))
            try await round(2, restoring: 0)
            try files.removeItem(atPath: site.directory())
            try files.moveItem(atPath: site.directory("stale"), toPath: site.directory())
            try await round(3, restoring: 10)
            try files.removeItem(atPath: site.directory())
            // Each of the two partitions also has its signature.
            try await round(4, restoring: 32)
            try Data(repeating: 7, count: 10_000).write(to: URL(filePath: site.directory() + "/state.sqlite"))
            try await round(5, restoring: 42)

            // The disk drops all writes of a run, except those of the file's header.
            let file = URL(filePath: site.directory() + "/state.sqlite")
            let oldPages = try Data(contentsOf: file).dropFirst(4_096)
            try await round(6, restoring: 0)
            var damaged = try Data(contentsOf: file).prefix(4_096)
            damaged.append(oldPages)
            try damaged.write(to: file)
            try await round(7, restoring: 62)
        }
    }

    @Test(arguments: KafkaConsumer.GroupProtocol.allCases)
    func twoInstancesShareTheKeysOverAKillOfTheBroker(groupProtocol: KafkaConsumer.GroupProtocol) async throws {
        try await Site.run(configure: { $0.consumer.groupProtocol = groupProtocol }) { site in
            let first = try site.application()
            let second = try site.application(in: "b")
            try await first.during {
                try await site.checkRound(1)
                try await second.during {
                    for key in ["0", "1", "2", "3"] {
                        try await eventually {
                            try await [first.sum(of: key), second.sum(of: key)].compactMap { $0 } == [1]
                        }
                    }
                    try await eventually { try await (second.sum(of: "0") == nil) != (second.sum(of: "1") == nil) }
                    try await site.checkRound(2)
                    site.broker.kill()
                    try site.broker.start()
                    try await site.checkRound(3)
                }
                try await site.checkRound(4)
            }
        }
    }

    /// The first instance hangs with uncommitted work until the second has taken over and done the same work.
    @Test func aFencedInstanceLeavesNoTraceAndQueriesSeeNoUncommittedWork() async throws {
        try await Site.run(partitions: 1, configure: { $0.consumer.rebalanceTimeout = .seconds(1) }) { site in
            let (gate, opener) = AsyncStream<Void>.makeStream()
            let (hangs, reporter) = AsyncStream<Void>.makeStream()
            let hanging = Topology { builder in
                let changes = builder.stream(from: input).aggregate(in: sums, initial: 0) { $0 += $1 }.changes
                changes.write(to: output)
                changes.filter { $1 == 2 }.forEach { _, _ in
                    reporter.finish()
                    for await _ in gate {}
                }
            }
            let first = try site.application(hanging)
            try await first.during {
                try await site.checkRound(1)
                try await site.write(keys: 10)
                for await _ in hangs {}
                #expect(try await first.sum(of: "0") == 1)
                try await site.application(in: "b").during { try await site.outputs(20) }
                opener.finish()
                try await site.checkRound(3)
            }
        }
    }

    @Test func aStateLargerThanTheCacheClosesAllItsWindows() async throws {
        let store = WindowStore("counts", size: .seconds(1), grace: .zero, key: .string, value: .int64)
        let topology = Topology {
            $0.stream(from: input).count(in: store).finalResults.map { ($0.key, $1) }.write(to: output)
        }
        try await Site.run { site in
            for time in [1, 2, 1_000] as [Int64] { try await site.write(keys: 3_000, at: time) }
            try await site.application(topology) { $0.cacheBytes = 200_000 }.during {
                let values = try await site.outputs(3_000)
                #expect(values.count == 3_000 && Set(values.values) == [[2]])
            }
        }
    }

    @Test func aStreamWaitsForTheOlderRecordsOfItsTable() async throws {
        let other = Topic("other", key: .string, value: .int64)
        let topology = Topology {
            $0.stream(from: input).leftJoin($0.table(from: other, in: sums)) { $1 ?? 0 }.write(to: output)
        }
        let slowly = { (configuration: inout KafkaClient.Configuration) in
            configuration.producer.batchBytes = 500
            configuration.consumer.partitionFetchBytes = 500
        }
        try await Site.run(configure: slowly) { site in
            try await site.client.admin.createTopic(other.name, partitions: 2)
            try await site.write(keys: 500, to: other, at: 1)
            try await site.client.producer.send(input.record(key: "499", value: 1, timestamp: time(2)))
            try await site.application(topology).during {
                let values = try await site.outputs(1)
                #expect(values == ["499": [1]])
            }
        }
    }

    /// No record follows the one that is joined.
    @Test(arguments: [true, false]) func aJoinSeesItsTimeBehindARepartitioning(ofStream: Bool) async throws {
        let other = Topic("other", key: .string, value: .int64)
        let topology = Topology { builder in
            let stream = builder.stream(from: input)
            let rows = builder.stream(from: other)
            let table = (ofStream ? rows : rows.repartition("rows")).count(in: sums)
            (ofStream ? stream.repartition("keys") : stream).leftJoin(table) { $1 ?? 0 }.write(to: output)
        }
        try await Site.run { site in
            try await site.client.admin.createTopic(other.name, partitions: 2)
            for time in [1, 3] as [Int64] { try await site.write(keys: 10, to: other, at: time) }
            try await site.write(keys: 10, at: 2)
            try await site.application(topology).during {
                let values = try await site.outputs(10)
                #expect(Set(values.values) == [[1]])
            }
        }
    }

    @Test func aChangedWindowStopsTheApplicationBeforeItCommits() async throws {
        func topology(size: Duration) -> Topology {
            let store = WindowStore("counts", size: size, grace: .zero, key: .string, value: .int64)
            return Topology { builder in
                let stream = builder.stream(from: input)
                stream.repartition("keys").count(in: store).changes.map { ($0.key, $1) }.write(to: output)
            }
        }
        try await Site.run { site in
            try await site.write(keys: 1, at: 1)
            try await site.application(topology(size: .seconds(1))).during { try await site.outputs(1) }
            try await site.write(keys: 10, at: 2)
            let error = await #expect(throws: StreamsError.self) {
                try await site.application(topology(size: .seconds(5)), in: "b").run()
            }
            #expect(error?.description.contains("store counts has windows of 1000 ms") == true)
            let progress = try await site.client.admin.describeGroup("app").partitions
            #expect(progress.filter { $0.key.topic == input.name }.compactMap(\.value.committed).reduce(0, +) == 1)
        }
    }

    /// The application's client does not notice the new partition by itself, since another one adds it.
    @Test func nothingIsCommittedAfterAnInputHasGotMorePartitions() async throws {
        try await Site.run { site in
            let error = await #expect(throws: StreamsError.self) {
                try await site.application().during {
                    try await site.client.producer.send(record(at: 1, partition: 0))
                    try await site.outputs(1)
                    try await KafkaClient.withClient(site.broker.clientConfiguration) { other in
                        try await other.admin.increasePartitions(of: input.name, to: 3)
                        try await other.producer.send(record(at: 2, partition: 1))
                    }
                    try await Task.sleep(for: .seconds(600))
                }
            }
            #expect(error?.code == .incompatibleTopic)
            let count = try await site.client.withConsumer(.topics([output.name], untilEnd: true)) {
                try await $0.records.reduce(0) { count, _ in count + 1 }
            }
            #expect(count == 1)
        }
    }

    @Test func inputsOfDifferentSizesNeedARepartitioning() async throws {
        let other = Topic("other", key: .string, value: .int64)
        func topology(repartitions: Bool) -> Topology {
            Topology { builder in
                let stream = builder.stream(from: other)
                let fitting = repartitions ? stream.repartition("fitting", key: .string, value: .int64) : stream
                fitting.merge(with: builder.stream(from: input)).count(in: sums).changes.write(to: output)
            }
        }
        try await Site.run { site in
            for words in ["other does not exist", "other has 3, input has 2"] {
                let error = await #expect(throws: StreamsError.self) {
                    try await site.application(topology(repartitions: false)).run()
                }
                #expect(error?.code == .incompatibleTopic && error?.description.contains(words) == true)
                try? await site.client.admin.createTopic(other.name, partitions: 3)
            }
            try await site.write(keys: 10, to: other)
            try await site.application(topology(repartitions: true)).during { try await site.checkRound(2) }
        }
    }

    /// Partition 2 has only deleted records, and partition 3 has never had any.
    @Test(arguments: [["first"], ["first", "second"]])
    func aBacklogIsNotLateBehindRepartitionings(names: [String]) async throws {
        let topology = Topology { builder in
            let stream = names.reduce(builder.stream(from: input)) { $0.repartition($1) }
            stream.writeCountsOfSeconds()
            let sessions = SessionStore("sessions", gap: .milliseconds(10), grace: .zero, key: .string, value: .int64)
            stream.count(in: sessions).finalResults.map { ("session", $1) }.write(to: output)
        }
        try await Site.run(partitions: 4) { site in
            try await site.writeBacklog(partitions: [0, 1, 2])
            try await site.client.admin.deleteRecords(before: [TopicPartition(input.name, 2): 21])
            try await site.application(topology).during {
                let values = try await site.outputs(40)
                let counts = [Int64](repeating: 2, count: 20)
                #expect(values == ["k": counts, "session": counts])
            }
        }
    }

    /// Each record has two matches, except that of 500 ms. Its result comes only when the join's stream time advances.
    @Test func aJoinBehindARepartitioningFindsAllMatchesOfABacklog() async throws {
        let other = Topic("other", key: .string, value: .int64)
        let topology = Topology { builder in
            let pairs = JoinStore(
                "pairs", within: .milliseconds(10), grace: .zero, key: .string, left: .int64, right: .int64)
            let left = builder.stream(from: input).repartition("left")
            let right = builder.stream(from: other).repartition("right")
            left.leftJoin(right, in: pairs) { value, _ in value }.writeCountsOfSeconds()
        }
        try await Site.run(partitions: 3) { site in
            try await site.client.admin.createTopic(other.name, partitions: 2)
            try await site.client.producer.send(record(at: 500, partition: 2))
            for topic in [input, other] { try await site.writeBacklog(partitions: [0, 1], of: topic) }
            try await site.application(topology).during {
                let values = try await site.outputs(20)
                let counts = [5] + [Int64](repeating: 4, count: 19)
                #expect(values == ["k": counts])
            }
        }
    }

    /// An open transaction keeps the first instance from reading partition 1. The second has only the changelog.
    @Test func windowsWaitForAnUnreadPartitionOverARestart() async throws {
        let topology = Topology { $0.stream(from: input).repartition("keys").writeCountsOfSeconds() }
        try await Site.run { site in
            try await site.client.withTransactionalProducer(id: "slow") { producer in
                try await producer.withTransaction { transaction in
                    try await transaction.send(record(at: 0, partition: 1))
                    try await site.writeBacklog(partitions: [0])
                    let first = try site.application(topology)
                    try await first.during {
                        try await site.client.awaitRecord(in: "app-keys-repartition-buffer-changelog")
                    }
                }
            }
            try await site.application(topology, in: "b").during {
                let values = try await site.outputs(20)
                let counts = [2] + [Int64](repeating: 1, count: 19)
                #expect(values == ["k": counts])
            }
            // The closed windows stay closed.
            for time in [0, 21_000] as [Int64] { try await site.client.producer.send(record(at: time, partition: 1)) }
            try await site.client.producer.send(record(at: 20_500, partition: 0))
            try await site.application(topology).during {
                let values = try await site.outputs(21)
                #expect(values["k"]?.last == 2)
            }
            let late = try await site.client.awaitRecord(in: "app-late")
            #expect(late?.headers[text: "__streams.late.time"] == "0")
        }
    }

    @Test func addedPartitionsStopTheApplication() async throws {
        try await Site.run { site in
            for isRunning in [true, false] {
                let error = await #expect(throws: StreamsError.self) {
                    try await site.application().during {
                        if isRunning {
                            try await site.checkRound(1)
                            try await site.client.admin.increasePartitions(of: input.name, to: 3)
                        }
                        try await Task.sleep(for: .seconds(600))
                    }
                }
                #expect(error?.code == .incompatibleTopic)
            }
        }
    }

    @Test func aStateDirectoryHasOneInstance() async throws {
        try await Site.run { site in
            try await site.application().during {
                try await site.checkRound(1)
                let error = await #expect(throws: StreamsError.self) { try await site.application().run() }
                #expect(error?.code == .stateDirectory)
            }
        }
    }

    @Test func aBadRecordStopsTheApplicationUntilItHasADeadLetterTopic() async throws {
        try await Site.run(partitions: 1) { site in
            try await site.write(keys: 10)
            try await site.client.producer.send(ProducerRecord(topic: input.name, key: "0", value: "no number"))
            let error = await #expect(throws: StreamsError.self) { try await site.application().run() }
            #expect(error?.record?.offset == 10)
            try await site.application { $0.errorPolicy = .deadLetter(topic: "dead") }.during {
                try await site.checkRound(2)
            }
            let letter = try await site.client.withConsumer(.topics(["dead"])) { try await $0.records.next() }
            #expect(letter?.value == Array("no number".utf8))
        }
    }

    @Test func withoutTransactionsThereIsNoStoreAndAFutureTimeIsADeadLetter() async throws {
        let topology = Topology { $0.stream(from: input).withEventTime { Date() + Double($1) }.write(to: output) }
        let configure = { (configuration: inout StreamsApplication.Configuration) in
            configuration.guarantee = .atLeastOnce
            configuration.errorPolicy = .deadLetter(topic: "dead")
        }
        try await Site.run(partitions: 1) { site in
            #expect(throws: StreamsError.self) { try site.application(configure: configure) }
            try await site.client.producer.send(input.record(key: "future", value: 7_200))
            try await site.application(topology, configure: configure).during { try await site.checkRound(1) }
        }
    }

    /// The second instance writes the restored changelog beyond the offset that the first one has saved.
    @Test func aCopyOfAChangelogThatHasLostRecordsIsDiscarded() async throws {
        try await Site.run(partitions: 1) { site in
            let files = FileManager.default
            try await site.application().during { try await site.checkRound(1) }
            site.broker.stop(keepingData: true)
            try files.copyItem(atPath: site.broker.directory, toPath: site.directory("backup"))
            try site.broker.start()
            let application = try site.application()
            try await application.during {
                try await site.client.withProducer { try await $0.send(input.record(key: "lost", value: 1)) }
                try await eventually { try await application.sum(of: "lost") == 1 }
            }
            site.broker.stop(keepingData: true)
            try files.removeItem(atPath: site.broker.directory)
            try files.moveItem(atPath: site.directory("backup"), toPath: site.broker.directory)
            try site.broker.start()
            try await site.application(in: "b").during { try await site.checkRound(2) }
            let returned = try site.application()
            try await returned.during {
                try await site.checkRound(3)
                let sum = try await returned.sum(of: "lost")
                #expect(sum == 0)
            }
        }
    }

    @Test func theCopyOfAChangelogThatWasCreatedAgainIsDiscarded() async throws {
        try await Site.run(partitions: 1) { site in
            try await site.application().during { try await site.checkRound(1) }
            try await site.client.admin.deleteTopic("app-sums-changelog")
            try await site.write(keys: 1)
            try await site.application().during {
                let values = try await site.outputs(11)
                #expect(values["0"] == [1, 1])
            }
        }
    }

    @Test func injectedHeadersGoToOutputsButNotToChangelogs() async throws {
        try await Site.run(
            partitions: 1, configure: { $0.producer.injectHeaders = { $0.append(Header("trace", "1")) } }
        ) { site in
            try await site.application().during { try await site.checkRound(1) }
            for (topic, count) in [(output.name, 2), ("app-sums-changelog", 0)] {
                let counts = try await site.client.withConsumer(.topics([topic], untilEnd: true)) {
                    try await $0.records.reduce(into: Set<Int>()) { $0.insert($1.headers.count) }
                }
                // An output also has the header of its input.
                #expect(counts == [count])
            }
        }
    }

    @Test func aRestoredTaskDoesNotWaitForTheNextCommit() async throws {
        let (processed, reporter) = AsyncStream<Void>.makeStream()
        let topology = Topology { $0.stream(from: input).count(in: sums).changes.forEach { _, _ in reporter.finish() } }
        try await Site.run { site in
            try await site.write(keys: 1)
            try await site.application(topology) { $0.commitInterval = .seconds(3_600) }.during {
                for await _ in processed {}
            }
        }
    }

    @Test func resultsThatExceedTheProducersBufferWaitForRoom() async throws {
        try await Site.run(configure: { $0.producer.bufferBytes = 100 }) { site in
            try await site.application().during {
                for round in 1...3 as ClosedRange<Int64> { try await site.checkRound(round) }
            }
        }
    }

    /// The second record is not finished before the result of the first is committed.
    @Test func slowRecordsAreCommittedOneByOne() async throws {
        try await Site.run(partitions: 1) { site in
            try await site.write(keys: 2)
            let topology = Topology { builder in
                let stream = builder.stream(from: input)
                stream.write(to: output)
                stream.forEach { key, _ in
                    if key == "0" { try await Task.sleep(for: .milliseconds(20)) } else { try await site.outputs(1) }
                }
            }
            try await site.application(topology).during { try await site.outputs(2) }
        }
    }

    @Test func aQueryFindsAKeyThatTheStoreEncodesDifferently() async throws {
        let store = Store("quoted", key: .json(String.self), value: .int64)
        try await Site.run(partitions: 5) { site in
            let application = try site.application(
                Topology { $0.stream(from: input).count(in: store).changes.write(to: output) })
            try await application.during {
                try await site.checkRound(1)
                for key in 0..<10 {
                    try await eventually { (try? await application.value(for: "\(key)", in: store)) == 1 }
                }
            }
        }
    }
}
